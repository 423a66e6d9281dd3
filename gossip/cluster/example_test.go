package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"strings"

	"balsa/gossip/cluster"
)

// orders is the state machine. Each command is one order, and contains the name of a product.
type orders map[string]int

func (v orders) Apply(command []byte) []byte {
	name := strings.ToValidUTF8(string(command), "?") // JSON cannot store other bytes
	v[name]++
	return fmt.Append(nil, v[name])
}

func (v orders) MarshalBinary() ([]byte, error) { return json.Marshal(v) }

func (v orders) UnmarshalBinary(snapshot []byte) error {
	clear(v) // json.Unmarshal keeps the entries of a map
	return json.Unmarshal(snapshot, &v)
}

// This single-node cluster keeps its data in the directory n1, so each run counts one more order.
func Example() {
	ctx := context.Background()
	cfg := cluster.Config{ID: 1, DataDir: "n1", RPCAddr: "127.0.0.1:7101", GossipAddr: "127.0.0.1:7201"}
	state := orders{}
	replica, err := cluster.Replicate(ctx, cfg, state)
	if err != nil {
		log.Fatal(err)
	}
	defer replica.Close()

	result, err := replica.Propose(ctx, []byte("apples"))
	if err != nil {
		log.Fatal(err) // after node.ErrOutcomeUnknown, the order may still count
	}
	fmt.Printf("Apply returned %s\n", result)

	var count int
	if err := replica.Read(ctx, func() { count = state["apples"] }); err != nil {
		log.Fatal(err)
	}
	fmt.Println("apples:", count)
}
