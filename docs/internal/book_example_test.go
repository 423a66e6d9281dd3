package docs_test

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// Chapter 15 of the book quotes this file.

type (
	write struct{ value int }
	read  struct{}
)

func register(state, input, output any) (possible bool, next any) {
	if w, ok := input.(write); ok {
		return true, w.value
	}
	return output == state, state // a read returns the state, and leaves it as it is
}

func Example_linearizability() {
	model := porcupine.Model{Init: func() any { return 1 }, Step: register}
	for _, answer := range []int{2, 1} {
		fmt.Println(answer, porcupine.CheckOperations(model, []porcupine.Operation{
			{Call: 0, Return: 28, Input: write{2}},
			{Call: 3, Return: 15, Input: read{}, Output: 2},
			{Call: 17, Return: 29, Input: read{}, Output: answer},
		}))
	}
	// Output:
	// 2 true
	// 1 false
}
