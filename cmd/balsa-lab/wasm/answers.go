//go:build js && wasm

package main

import (
	"encoding/json"
	"errors"
	"strings"
	"syscall/js"

	"balsa/cmd/internal/course/protocol"
	"balsa/raft/sim"
)

// recorded is not empty if the student's server is a program outside the browser. The linker sets it.
var recorded string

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
