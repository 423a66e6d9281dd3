package torture_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"balsa/api/torture"
)

// This run starts three nodes, and kills and isolates them while clients read and write. It needs
// the program balsa in the PATH.
func Example() {
	const node = "balsa serve --id {id} --data-dir {dir} --api-addr {api}" +
		" --rpc-addr {rpc} --advertise-rpc-addr {proxy} --gossip-addr {gossip}" +
		" --seed-gossip-addrs {gossip1},{gossip2},{gossip3}"

	ctx := context.Background()
	run, err := torture.Start(ctx, torture.Config{
		Nodes:    []string{node, node, node},
		Setup:    "balsa init 1 2 3 --endpoints {api1}",
		Workload: "registers",
		Faults:   []string{"kill", "partition"},
	})
	if err != nil {
		log.Fatal(err)
	}
	for run.FaultsLeft() > 0 { // stopping earlier would make the run inconclusive
		time.Sleep(100 * time.Millisecond)
	}
	report := run.Stop(ctx)
	fmt.Println(report)
	if err := report.Err(); err != nil {
		log.Fatal(err)
	}
}
