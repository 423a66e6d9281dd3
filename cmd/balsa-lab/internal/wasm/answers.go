//go:build js && wasm && recorded

package main

import (
	"encoding/json"
	"errors"
	"strings"
	"syscall/js"

	"balsa/cmd/internal/course/protocol"
	"balsa/cmd/internal/lab"
	"balsa/raft/sim"
)

// replayWithCode is [lab.Replay] for a student's program, which runs outside the browser. Only such a
// lab has this file, which keeps the protocol out of every other download.
func replayWithCode(scenario, actions, mutant string) (lab.Run, error) {
	if err := loadAnswers(scenario, actions); err != nil {
		return lab.Run{}, err
	}
	return lab.Replay(scenario, actions, mutant)
}

// loadAnswers lets the lab's server record what the student's program answers in a run, and makes
// the simulator replay that.
func loadAnswers(scenario, actions string) (err error) {
	defer func() {
		if recover() != nil { // an exception of send
			err = errors.New(`the lab has stopped: start "balsa lab --exercise ` + exercise + `" again`)
		}
	}()
	run, _ := json.Marshal(map[string]string{"Scenario": scenario, "Actions": actions})
	request := js.Global().Get("XMLHttpRequest").New()
	request.Call("open", "POST", "answers", false) // a worker may wait
	request.Call("send", string(run))
	text := request.Get("responseText").String()
	var recording protocol.Recording
	if request.Get("status").Int() != 200 || json.Unmarshal([]byte(text), &recording) != nil {
		return errors.New(strings.TrimSpace(text))
	}
	sim.CourseServer = recording.Replay(exercise)
	return nil
}
