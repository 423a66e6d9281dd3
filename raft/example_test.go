package raft_test

import (
	"fmt"
	"log"

	"balsa/raft"
)

// The smallest host: three cores in one goroutine, with a slice as the network, and disks that
// take no time. They elect a leader, and all apply its command.
func Example() {
	ids := []raft.NodeID{1, 2, 3}
	var configuration raft.Configuration
	for _, id := range ids {
		configuration.Members = append(configuration.Members, raft.Member{ID: id, Voter: true})
	}
	cores := map[raft.NodeID]*raft.Core{}
	disks := map[raft.NodeID][]raft.Entry{}
	for _, id := range ids {
		// Every log begins with the same entry, which lists the members.
		first, err := raft.BootstrapEntry(configuration)
		if err != nil {
			log.Fatal(err)
		}
		disks[id] = []raft.Entry{first}
		// A server would use rand.IntN. Here, n1 always has the shortest election timeout.
		cfg := raft.Config{ID: id, Random: func(int) int { return int(id) }}
		cores[id], err = raft.New(cfg, raft.InitialState{
			HardState: raft.BootstrapHardState(),
			Log: raft.LogState{
				Last:           first.Index,
				Spans:          []raft.TermSpan{{Term: first.Term, First: first.Index}},
				Configurations: []raft.IndexedConfiguration{{Index: first.Index, Configuration: configuration}},
			},
		})
		if err != nil {
			log.Fatal(err)
		}
	}

	// tick advances the time of each core, and carries out its output: see [raft.Output]. In this
	// short run, no core removes entries or requests a snapshot.
	tick := func() {
		var network []raft.Message
		for _, id := range ids {
			core := cores[id]
			core.Tick()
			out := core.TakeOutput()
			network = append(network, out.Send...)
			if out.Write != nil {
				disks[id] = append(disks[id], out.Write.Entries...) // a server also stores HardState, and syncs
				core.Written(out.Write.ID)
			}
			network = append(network, out.SendAfterWrite...)
			if out.Apply.First != 0 {
				for _, e := range disks[id][out.Apply.First-1 : out.Apply.Last] {
					if e.Kind == raft.EntryCommand {
						fmt.Printf("%s applies %s: %s\n", id, e.ID(), e.Data)
					}
				}
				core.Applied(out.Apply.Last)
			}
		}
		for _, m := range network {
			cores[m.To].Step(m)
		}
	}

	leader := cores[1]
	for leader.Role() != raft.Leader {
		tick()
	}
	fmt.Println("n1 leads term", leader.Term())
	if _, err := leader.Propose([]byte("x=1")); err != nil {
		log.Fatal(err)
	}
	for range 10 {
		tick()
	}
	// Output:
	// n1 leads term 2
	// n1 applies 3/t2: x=1
	// n2 applies 3/t2: x=1
	// n3 applies 3/t2: x=1
}
