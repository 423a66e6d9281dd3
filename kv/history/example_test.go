package history_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"balsa/kv/history"
)

// A test calls Begin before each request to its store, and End with the response. It must also
// check the coverage, because a store that rejects every write is linearizable.
func ExampleRecorder() {
	store := map[string]string{}
	recorder := history.NewRecorder()

	put := recorder.Begin(1, 0, history.Input{Kind: history.Put, Key: "a", Value: "x"})
	store["a"] = "x"
	put.End(history.Output{Outcome: history.OK})

	get := recorder.Begin(2, 0, history.Input{Kind: history.Get, Key: "a"})
	value, found := store["a"]
	get.End(history.Output{Outcome: history.OK, Found: found, Value: history.Text(value)})

	h := recorder.History()
	h.Model = history.Values // this store has no revisions
	fmt.Println(history.Check(context.Background(), h, time.Minute).Result)

	var covered history.Coverage
	covered.Add(h)
	if err := covered.Err(); err != nil {
		log.Fatal(err)
	}
	fmt.Println(covered)
	// Output:
	// linearizable
	// 1 of 1 read and 1 of 1 write succeeded, on 1 key
}

// Client 2 reads "x" after "y" has replaced it.
func ExampleCheck() {
	h, err := history.Read(strings.NewReader(`{"format":"balsa-history","version":2,"model":"values"}
{"op":{"client":1,"call":100,"return":180,"input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok"}}}
{"op":{"client":1,"call":200,"return":290,"input":{"kind":"put","key":"a","value":"y"},"output":{"outcome":"ok"}}}
{"op":{"client":2,"call":300,"return":370,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok","found":true,"value":"x"}}}
`))
	if err != nil {
		log.Fatal(err)
	}
	verdict := history.Check(context.Background(), h, time.Minute)
	fmt.Println(verdict.Result)
	if contradiction, ok := verdict.Contradiction(time.Minute); ok {
		wrong, correct := contradiction.Explain()
		fmt.Println(wrong)
		fmt.Println(correct)
	}
	// Output:
	// not linearizable
	// The response to client 2 at 370ns cannot be explained.
	// A correct response would have been "y".
}
