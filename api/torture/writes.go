package torture

import (
	"slices"
	"sync"
	"time"
)

// writeMonitor follows the successful writes. They are the only sign of what a fault does to a
// store whose protocol is unknown.
type writeMonitor struct {
	mu      sync.Mutex
	node    string // that acknowledged the last write, if the driver names it
	inRow   int    // the number of writes in a row that it acknowledged
	periods map[*period]bool
}

// period is a time during which the writes are observed. Only writes that are sent after its
// beginning count: an earlier one may have been replicated before a fault began.
type period struct {
	monitor *writeMonitor
	began   time.Time

	// The monitor's mutex guards these.
	seen  writesSeen
	until time.Time // if it is set, the first write that is sent later ends the period
}

// writesSeen describes the writes of a period. Times count from its beginning.
type writesSeen struct {
	count       int
	first, last time.Duration // when they were acknowledged
	longestGap  time.Duration // before one of them
	firstNode   string
	otherNode   time.Duration // when another node than firstNode first acknowledged one, or 0
	nodes       []string      // that have acknowledged one, as far as they are known
}

// maxNamedNodes limits writesSeen.nodes, because a wrong driver may use a new name in each answer.
const maxNamedNodes = 100

// succeeded is called directly after the response to a write. node may be empty.
func (m *writeMonitor) succeeded(sent time.Time, node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node != m.node {
		m.node, m.inRow = node, 0
	}
	m.inRow++
	for p := range m.periods {
		if sent.After(p.began) {
			p.seen.add(time.Since(p.began), node)
		}
		if !p.until.IsZero() && sent.After(p.until) {
			delete(m.periods, p)
		}
	}
}

func (s *writesSeen) add(acknowledged time.Duration, node string) {
	if s.count++; s.count == 1 {
		s.first = acknowledged
	}
	s.longestGap = max(s.longestGap, acknowledged-s.last)
	s.last = acknowledged
	if node != "" && len(s.nodes) < maxNamedNodes && !slices.Contains(s.nodes, node) {
		s.nodes = append(s.nodes, node)
	}
	if s.firstNode == "" {
		s.firstNode = node
	} else if s.otherNode == 0 && node != "" && node != s.firstNode {
		s.otherNode = acknowledged
	}
}

// soleWriter returns the node that has acknowledged all recent writes, or "".
func (m *writeMonitor) soleWriter() string {
	const recent = 10
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.inRow < recent {
		return ""
	}
	return m.node
}

// begin begins a period. The caller must end it.
func (m *writeMonitor) begin() *period {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.periods == nil {
		m.periods = map[*period]bool{}
	}
	p := &period{monitor: m, began: time.Now()}
	m.periods[p] = true
	return p
}

func (p *period) writes() writesSeen {
	p.monitor.mu.Lock()
	defer p.monitor.mu.Unlock()
	return p.seen
}

func (p *period) hasWrite() bool { return p.writes().count > 0 }

// endAtNextWrite lets the period include the time that the store needs to recover.
func (p *period) endAtNextWrite() {
	p.monitor.mu.Lock()
	defer p.monitor.mu.Unlock()
	p.until = time.Now()
}

func (p *period) isOpen() bool {
	p.monitor.mu.Lock()
	defer p.monitor.mu.Unlock()
	return p.monitor.periods[p]
}

// skip keeps a time in which the clients did not try to write from counting as a gap.
func (p *period) skip(idle time.Duration) {
	p.monitor.mu.Lock()
	defer p.monitor.mu.Unlock()
	p.seen.last += idle
}

// end ends the period, and returns its longest time without a write.
func (p *period) end() (longestGap time.Duration) {
	p.monitor.mu.Lock()
	defer p.monitor.mu.Unlock()
	if !p.monitor.periods[p] {
		return p.seen.longestGap
	}
	delete(p.monitor.periods, p)
	return max(p.seen.longestGap, time.Since(p.began)-p.seen.last)
}
