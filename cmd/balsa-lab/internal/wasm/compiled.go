//go:build js && wasm && !recorded

package main

import "balsa/cmd/internal/lab"

// replayWithCode runs the code that is compiled into this program. answers.go has the alternative.
var replayWithCode = lab.Replay
