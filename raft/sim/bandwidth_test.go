package sim

import "testing"

func TestHeartbeatWaitsBehindEntriesOnSlowLink(t *testing.T) {
	o, err := Options{Nodes: 2, Faults: &Faults{}}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(o)
	w.network.throttle(1, 2, 100, 50*oneTick)
	longest := int(maxQueueing * w.timeout() / oneTick)
	for _, send := range []struct {
		at    Time
		bytes int
		ends  Time
	}{
		{0, 1000, 10 * oneTick},
		{oneTick, 50, 10*oneTick + oneTick/2},
		{20 * oneTick, 100, 21 * oneTick},
		{21 * oneTick, 100*longest + 100, 0}, // would take too long, and is lost
		{21 * oneTick, 4000, 61 * oneTick},
		{55 * oneTick, 4000, 61 * oneTick}, // the link is fast again, but messages keep their order
	} {
		w.now = send.at
		ends := Time(0)
		if call := w.network.transmit(w.nodes[0], w.nodes[1], send.bytes); call != nil {
			ends = call.ends
		}
		if ends != send.ends {
			t.Errorf("%d bytes sent at tick %s arrive at %s, want %s", send.bytes, send.at, ends, send.ends)
		}
	}
}

func TestMessagesSentTogetherArriveTogether(t *testing.T) {
	o, err := Options{Nodes: 2, Faults: &Faults{}}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(o)
	w.network.throttle(1, 2, 100, 50*oneTick)
	first := w.network.transmit(w.nodes[0], w.nodes[1], 1000)
	second := w.network.transmit(w.nodes[0], w.nodes[1], 1000)
	if first.ends != 20*oneTick || second.ends != 20*oneTick {
		t.Errorf("they arrive at ticks %s and %s, want 20", first.ends, second.ends)
	}
}
