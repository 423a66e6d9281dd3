//go:build js && wasm

// Command wasm is the simulator for the lab's page. It defines the JavaScript function
// simulate(scenario, actions, mutant), which returns an object with the result as JSON, or
// with an error. The function live(action, server), for chapter 0, returns the same kind of
// object. cmd/balsa-lab builds it.
package main

import (
	"encoding/json"
	"syscall/js"
)

func main() {
	js.Global().Set("simulate", js.FuncOf(func(_ js.Value, args []js.Value) any {
		run, err := replay(args[0].String(), args[1].String(), args[2].String())
		if err != nil {
			return map[string]any{"error": err.Error()}
		}
		text, err := json.Marshal(run)
		if err != nil {
			return map[string]any{"error": err.Error()}
		}
		return map[string]any{"result": string(text)}
	}))
	js.Global().Set("live", js.FuncOf(func(_ js.Value, args []js.Value) any {
		frame, err := live(args[0].String(), args[1].Int())
		if err != nil {
			return map[string]any{"error": err.Error()}
		}
		return map[string]any{"result": string(frame)}
	}))
	select {} // the page calls the functions
}
