package server

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"balsa/gossip"
	"balsa/kv"
	"balsa/raft"
)

// NoAnswer begins the reason for refusing a node that may only be starting. --wait looks for it.
const NoAnswer = "the leader gets no answer"

// versionInterval is the time between two attempts to raise the state version.
const versionInterval = time.Second

// versionTimeout is how long a node may take to report its version, in addition to the round trips. A joining
// node's round-trip time is unknown until the first handshake, so versionTimeout alone must cover that handshake.
const versionTimeout = 2 * time.Second

// raiseVersion raises the state version to the highest one that all members know, while this node
// leads. It returns once the state has the highest one that this program knows.
func (s *server) raiseVersion(ctx context.Context, m *member) {
	for {
		changed := m.node.Changed()
		version, err := m.state.Version()
		if err != nil || version >= s.cfg.StateVersion {
			return
		}
		if m.node.Leader() == s.cfg.ID {
			s.tryRaiseVersion(ctx, m, version)
		}
		select {
		case <-afterAbout(versionInterval):
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// tryRaiseVersion asks all members whether they know a higher version than the current one. A
// member that does not answer may run an older program.
func (s *server) tryRaiseVersion(ctx context.Context, m *member, current kv.StateVersion) {
	index, configuration := m.node.Configuration() // before the questions: another member may join meanwhile
	known := make([]kv.StateVersion, len(configuration.Members))
	var asking sync.WaitGroup
	for i, member := range configuration.Members {
		if known[i] = s.cfg.StateVersion; member.ID != s.cfg.ID {
			asking.Go(func() { known[i], _ = s.askVersion(ctx, member) }) // 0 after an error
		}
	}
	asking.Wait()
	common := min(s.cfg.StateVersion, slices.Min(known))
	if common <= current {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.RequestTimeout)
	defer cancel()
	if m.store.RaiseVersion(ctx, common, index) == nil {
		s.log.Info(fmt.Sprintf("raised the state version to %d: all members know it", common))
	}
}

// checkVersion returns an error if a node that wants to join does not know the newest state
// version. The state may still have an older one. But this node may already have proposed to
// raise it, and then the new node would stop at the first command that it does not know.
func (s *server) checkVersion(ctx context.Context, candidate raft.Member) error { // rule:version.join balsa
	known, err := s.askVersion(ctx, candidate)
	switch {
	case err != nil:
		return fmt.Errorf(NoAnswer+" from %s, and must know the version of balsa there: check that it can reach this address (%w)",
			candidate.Address, err)
	case known < s.cfg.StateVersion:
		return fmt.Errorf("its version of balsa is too old, because it knows only state version %d, and the leader %d: "+
			"install the version that the leader has, and start it again", known, s.cfg.StateVersion)
	}
	return nil
}

// askVersion asks a node for the highest state version that its program knows.
func (s *server) askVersion(ctx context.Context, node raft.Member) (kv.StateVersion, error) {
	answer, err := s.reports.askOne(ctx, versionTimeout, node.ID, s.cluster.AddressesOf(node)...)
	if err != nil {
		return 0, err
	}
	if answer.Report.InstanceID != gossip.UUID(node.Instance).String() {
		return 0, fmt.Errorf("another node with ID %d answers", node.ID)
	}
	return kv.StateVersion(answer.Report.KnownVersion), nil
}
