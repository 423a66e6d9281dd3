package cluster

import (
	"errors"
	"testing"
	"time"
)

func TestLearnerThatWasRemovedWhileAwayStops(t *testing.T) {
	for _, away := range []string{"stopped", "cut off", "stopped and unknown to gossip"} {
		t.Run(away, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.found(ids(1, 2, 3), 1)
				m.install(ids(4), 0, 1)
				m.start(4)
				m.expect("data", 4)
				m.split(4)
				if away != "cut off" {
					m.stop(4)
				}
				time.Sleep(20 * time.Second)
				check(t, m.nodes[1].Remove(testContext(t), 4))
				time.Sleep(20 * time.Second)
				if away == "stopped and unknown to gossip" {
					m.stop(1, 2, 3)
					m.start(1, 2, 3)
					m.configs[4].Seeds = nil
				}
				m.split()
				if away != "cut off" {
					m.start(4)
				}
				if err := m.nodes[4].failure(); !errors.As(err, new(*RemovedError)) {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestLearnerOutlastsLostMajority(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.found(ids(1, 2, 3), 1)
		m.install(ids(4), 0, 1)
		m.start(4)
		m.expect("data", 4)
		m.stop(1, 2)
		time.Sleep(30 * time.Second)
		m.start(1)
		m.expect("data", 4)
	})
}
