package main

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/lab"
)

// serveAnswers runs the student's program through a run, and responds with its answers. The
// simulator in the page replays them, because a browser cannot start a program.
func (a *attempt) serveAnswers(w http.ResponseWriter, r *http.Request) {
	var run struct{ Scenario, Actions string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&run); err != nil {
		http.Error(w, "want a scenario and actions as JSON: "+err.Error(), http.StatusBadRequest)
		return
	}
	p, err := program.Find(a.root, a.folder)
	if p == nil && err == nil {
		err = errors.New("your server is written in Go now: start the lab again")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	a.mu.Lock() // the simulator has one set of servers
	defer a.mu.Unlock()
	recording, failed := p.Record(r.Context(), io.Discard, func() {
		_, _ = lab.Replay(run.Scenario, run.Actions, "") // the page finds the same error
	})
	if failed != nil {
		http.Error(w, failed.Error()+` "balsa exercise check" shows what it prints.`, http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(recording) // the page may be closed
}
