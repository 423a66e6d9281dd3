package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Gossip connects this node to the gossip of a cluster. All methods are safe for
// concurrent use.
type Gossip struct {
	config Config
	log    *slog.Logger
	view   *view
	// list and port are set when opened is closed.
	list   *memberlist.Memberlist
	port   *transport
	opened chan struct{}

	// keys are those of the transport, and listKeys those of memberlist: nil without encryption.
	keys        atomic.Pointer[keyring]
	listKeys    *memberlist.Keyring
	settingKeys sync.Mutex

	stop context.CancelFunc // ends the goroutines
	wg   sync.WaitGroup     // waits for them

	// turn serializes open, announce, Leave and Close: memberlist panics if it is
	// told to leave after its shutdown, and does not support concurrent updates. A
	// goroutine that has sent the one token may use left and closed. It is a channel,
	// not a mutex, because it is held during network calls.
	turn   chan struct{}
	left   bool
	closed bool
}

// startTimeout limits how long Start waits for the name service.
const startTimeout = time.Second

// Start opens the gossip port and looks for other nodes in the background. It does not
// wait for them: seeds that are down are tried again until they answer. If the host name
// of this node does not resolve yet, the port is also opened in the background. Start
// fails if the configuration is invalid or the port cannot be opened. The context limits
// only the call; [Gossip.Close] stops the rest.
func Start(ctx context.Context, config Config) (*Gossip, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	g := &Gossip{
		config: config, log: config.Logger, view: newView(newRun(config.Name), config.meta()),
		opened: make(chan struct{}), turn: make(chan struct{}, 1),
	}
	g.view.log = config.Log
	if err := g.initKeys(); err != nil {
		return nil, &FieldError{"Keys", fmt.Errorf("gossip: %w", err)}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = g.open(ctx)
	if err != nil && !errors.Is(err, errUnresolved) {
		return nil, err
	}
	background, stop := context.WithCancel(context.Background())
	g.stop = stop
	g.wg.Go(func() {
		if err == nil || g.openLater(background, err) {
			g.wg.Go(func() { g.reportLoop(background) })
			g.rejoinLoop(background)
		}
	})
	return g, nil
}

// open opens the gossip port and starts memberlist.
func (g *Gossip) open(ctx context.Context) error {
	mc := g.config.Timing.profile()
	mc.Name = g.view.run
	mc.Label = g.config.Cluster
	mc.Logger = log.New(newLogWriter(g.log), "", 0)
	d := delegate{view: g.view}
	mc.Delegate, mc.Events, mc.Alive, mc.Ping = d, d, d, d
	mc.Keyring = g.listKeys
	network := g.config.Transport
	if network == nil {
		bind, advertise, err := g.config.resolve(ctx)
		if err != nil {
			return err
		}
		port, err := openPort(bind, mc.Logger)
		if err != nil {
			return bindError(err, g.config.Bind)
		}
		mc.AdvertiseAddr, mc.AdvertisePort = advertise.Addr().String(), int(advertise.Port())
		if mc.AdvertisePort == 0 {
			mc.AdvertisePort = port.GetAutoBindPort()
		}
		network = port
	}
	port := newTransport(network, g.config.Cluster, func() keyring { return *g.keys.Load() }, g.view.recordOtherKey)
	port.reportAnswer = g.view.recordAnswer
	mc.Transport = port

	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.left || g.closed {
		return errors.Join(context.Canceled, port.Shutdown())
	}
	list, err := memberlist.Create(mc)
	if err != nil {
		return errors.Join(fmt.Errorf("gossip: cannot start: %w", err), port.Shutdown())
	}
	g.list = list
	g.port = port
	close(g.opened)
	return nil
}

// openLater calls open until it succeeds. It returns false if ctx ends before.
func (g *Gossip) openLater(ctx context.Context, err error) bool {
	g.log.Warn("gossip: the host name of this node does not resolve yet; trying again every few seconds", "error", err)
	for {
		select {
		case <-time.After(g.config.Timing.rejoinInterval()):
		case <-ctx.Done():
			return false
		}
		last := err
		if err = g.open(ctx); err == nil {
			g.log.Info("gossip: the host name of this node resolves now", "gossip", g.Self().GossipAddr)
			return true
		}
		if !errors.Is(err, errUnresolved) && err.Error() != last.Error() && ctx.Err() == nil {
			g.log.Error("gossip: cannot open the port; trying again every few seconds", "error", err)
		}
	}
}

// isOpen reports whether the gossip port has been opened.
func (g *Gossip) isOpen() bool {
	select {
	case <-g.opened:
		return true
	default:
		return false
	}
}

// Members returns all known nodes, including this one, in ascending order of ID. Nodes
// that died or left stay in the list for a day. Two members with different data
// directories have the same ID only while [Gossip.Conflicts] reports it, and for about a
// second before.
func (g *Gossip) Members() []Member { return g.view.list() }

// Self returns this node as the others see it. If the system chose the gossip port,
// GossipAddr contains the chosen one.
func (g *Gossip) Self() Member { return g.view.self() }

// Conflicts returns the conflicts that were seen within the last two minutes, unless they are known
// to be resolved. A lasting conflict stays in the list.
func (g *Gossip) Conflicts() []Conflict { return g.view.listConflicts() }

// Watch returns a channel that receives a value after Members or Conflicts has changed.
// One value may stand for several changes. The caller must call stop when it no longer
// reads.
func (g *Gossip) Watch() (changed <-chan struct{}, stop func()) { return g.view.watch() }

// Addresses returns where the RPC port of a node may be reached, the best address first.
// instance is the data directory of the node, or zero if the caller does not know it. The
// result also contains the address of a dead node, because gossip may be wrong about it.
// It is empty if the node is unknown, or if instance is zero and two data directories
// claim the ID. Check who answers: another process may use the address now.
func (g *Gossip) Addresses(id uint64, instance UUID) []string { return g.view.addresses(id, instance) }

// Join exchanges tables with the node at a gossip address that the caller has learned from
// another source. It does nothing if the node cannot be reached.
func (g *Gossip) Join(ctx context.Context, gossipAddr string) {
	if g.isOpen() {
		g.join(ctx, []string{gossipAddr})
	}
}

// SetClusterID announces the cluster that this node has bootstrapped or joined. From
// then on, nodes of other clusters are rejected and reported by [Gossip.Conflicts].
func (g *Gossip) SetClusterID(id UUID) {
	g.view.setCluster(id)
	g.announce()
}

// announce tells the other nodes that the data of this node has changed.
func (g *Gossip) announce() {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.left || g.closed || !g.isOpen() {
		return
	}
	// UpdateNode queues the announcement before it returns. With a longer timeout it
	// would only wait until the announcement has been sent often enough, and return an
	// error if that takes too long.
	_ = g.list.UpdateNode(time.Nanosecond)
}

// leaveTimeout limits how long a leaving node waits until the others know.
const leaveTimeout = 5 * time.Second

// Leave announces that this node is leaving permanently, so that the others list it as
// left and not as dead. It waits until they know, but only up to the deadline of the
// context or a few seconds; an error means that some may not know. It cannot be undone:
// to return, a node must be started again. [Gossip.Close] must still be called. Leave
// does nothing if the node has left or was closed.
func (g *Gossip) Leave(ctx context.Context) error {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.left || g.closed {
		return nil
	}
	g.left = true
	g.stop()
	if !g.isOpen() {
		return nil // no node knows this one
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()

	// First tell each node directly that this is not a crash; see leave.go.
	g.view.recordLeave()
	unreached := g.join(ctx, g.view.aliveMembers())

	deadline, _ := ctx.Deadline()
	// memberlist takes 0 for "without limit".
	if err := g.list.Leave(max(time.Until(deadline), time.Millisecond)); err != nil {
		return fmt.Errorf("gossip: leaving: %w", err)
	}
	if len(unreached) > 0 {
		return fmt.Errorf("gossip: leaving: some nodes could not be reached and may list this one as dead: %d", len(unreached))
	}
	return nil
}

// Close stops gossip and waits for its goroutines, which can take some seconds if a
// connection attempt is in progress. Without a call of [Gossip.Leave] before, the
// others see this node as dead. Close may be called more than once.
func (g *Gossip) Close() error {
	g.stop()
	g.turn <- struct{}{}
	var err error
	if !g.closed && g.isOpen() {
		err = g.list.Shutdown()
	}
	g.closed = true
	<-g.turn
	g.wg.Wait()
	if err != nil {
		return fmt.Errorf("gossip: closing: %w", err)
	}
	return nil
}

// errNoAnswer explains a common mistake in a first setup. memberlist checks the cluster
// name first, and closes the connection without an error message if it differs.
var errNoAnswer = errors.New("it closed the connection without an answer: most likely it has another cluster name")

// joinError makes a readable error of memberlist's, which contains only the text of the
// underlying one.
func (g *Gossip) joinError(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		err = inner // a multierror with one element, formatted in several lines
	}
	text := err.Error()
	for _, hangUp := range []string{"EOF", "closed pipe", "connection reset by peer", "broken pipe"} {
		if strings.HasSuffix(text, hangUp) {
			return fmt.Errorf("%w; this node's is %q", errNoAnswer, g.config.Cluster)
		}
	}
	return err
}
