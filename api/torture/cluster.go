package torture

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"balsa/api/load"
	"balsa/api/torture/internal/volatile"
)

// cluster runs the commands of [Config.Nodes].
type cluster struct {
	members      []*member
	placeholders placeholders
	network      network
	watchdog     *watchdog
	drivers      driverSet
	logger       *slog.Logger
	logPrefix    string
	givenUp      []*member // see expected
	withoutDisks error     // why the nodes cannot lose power, although all faults were requested
	// running ends when the cluster is closed.
	running context.Context
	stop    context.CancelFunc
	tracker sync.WaitGroup
	// healthy ends, with the reason, when a node ends by itself.
	healthy context.Context
	fail    context.CancelCauseFunc

	mu sync.Mutex // guards the processes of the members
}

// member is one node of a cluster.
type member struct {
	id      int
	command string
	log     *os.File
	disk    *volatile.Disk // nil without the fault powerLoss

	// groups are the process groups of the node, first that of its command. Nil if it is down.
	groups []int
	killed bool
	ended  chan struct{} // closed when all its processes have ended
}

// startCluster starts the nodes, and replaces the placeholders in cfg.
func startCluster(cfg *Config) (_ *cluster, err error) {
	if !hasProcessGroups {
		return nil, errors.New("torture: starting nodes needs Linux, macOS or another Unix; on Windows, use WSL")
	}
	dir, err := os.MkdirTemp("", "balsa-torture-")
	if err != nil {
		return nil, err
	}
	c := &cluster{logger: cfg.Logger, placeholders: placeholders{nodes: len(cfg.Nodes), dir: dir, values: map[placeholder]string{}}}
	if c.watchdog, err = startWatchdog(dir); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	c.running, c.stop = context.WithCancel(context.Background())
	c.healthy, c.fail = context.WithCancelCause(context.Background())
	for _, step := range []func(*Config) error{c.expand, c.mountDisks, c.startProxies, c.createLogs} {
		if err := step(cfg); err != nil {
			c.close()
			return nil, err
		}
	}
	c.start(c.members)
	c.tracker.Go(func() {
		for ; c.running.Err() == nil; load.Pause(c.running, trackInterval) {
			c.track(c.members)
		}
	})
	return c, nil
}

func (c *cluster) expand(cfg *Config) (err error) {
	expand := func(command string, node int) string {
		expanded, failure := c.placeholders.expand(command, node)
		err = cmp.Or(err, failure)
		return expanded
	}
	for i, command := range cfg.Nodes {
		c.members = append(c.members, &member{id: i + 1, command: expand(command, i+1)})
	}
	if cfg.Driver == "" && len(cfg.Addresses) == 0 {
		for _, m := range c.members {
			address := c.placeholders.values[placeholder{"api", m.id}]
			if address == "" {
				return cmp.Or(err, fmt.Errorf("torture: the address of node %d is unknown: give it --api-addr {api}, or use --driver for a store other than balsa", m.id))
			}
			cfg.Addresses = append(cfg.Addresses, address)
		}
	}
	cfg.Driver, cfg.Setup, cfg.Nemesis = expand(cfg.Driver, 0), expand(cfg.Setup, 0), slices.Clone(cfg.Nemesis)
	for i, command := range cfg.Nemesis {
		cfg.Nemesis[i] = expand(command, 0)
	}
	return err
}

func (c *cluster) startProxies(*Config) error {
	for _, m := range c.members {
		for name, targets := range proxyTargets {
			proxy := placeholder{name, m.id}
			address, target := c.placeholders.values[proxy], c.placeholders.behindProxy(proxy)
			if address == "" {
				continue
			}
			if target == "" {
				return fmt.Errorf("torture: {%s%d} leads nowhere: let node %d listen on {%s}", name, m.id, m.id, targets[0])
			}
			if err := c.network.listen(c.running, address, m.id, target); err != nil {
				return err
			}
		}
	}
	return nil
}

// disturb holds back the data in some directions between the nodes.
func (c *cluster) disturb(affects func(direction) bool, delay time.Duration) (*disturbance, error) {
	dialerOf, err := dialers(c.groups())
	if err != nil {
		return nil, err
	}
	return c.network.disturb(dialerOf, affects, delay), nil
}

func (c *cluster) createLogs(cfg *Config) (err error) {
	c.logPrefix = cmp.Or(cfg.LogPrefix, filepath.Join(c.placeholders.dir, "log"))
	for _, m := range c.members {
		if m.log, err = os.OpenFile(fmt.Sprintf("%s.node%d.log", c.logPrefix, m.id), os.O_RDWR|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// whereToLook returns advice for nodes that do not answer. The cluster may be nil.
func (c *cluster) whereToLook() string {
	if c == nil {
		return ""
	}
	return "; the reason may be in the nodes' logs, " + c.logPrefix + ".node*.log"
}

const notePrefix = "--- torture, "

// note writes a line into the log of a node.
func (m *member) note(text string) {
	fmt.Fprintf(m.log, "%s%s: %s\n", notePrefix, time.Now().Format("15:04:05.000"), text)
}

// start starts nodes that are down.
func (c *cluster) start(members []*member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range members {
		if m.groups != nil {
			continue // it has survived a kill
		}
		m.note("starting " + m.command)
		begin, _ := m.log.Seek(0, io.SeekEnd)
		cmd := shellCommand(m.command)
		cmd.Env = append(os.Environ(), "PYTHONUNBUFFERED=1") // or a kill would lose the end of the log
		cmd.Stdout, cmd.Stderr = m.log, m.log
		in, err := cmd.StdinPipe() // stays open: some servers end with their standard input
		if err == nil {
			err = c.watchdog.start(cmd, in)
		}
		if err != nil {
			c.fail(fmt.Errorf("node %d did not start: %w", m.id, err))
			continue
		}
		pid, ended := cmd.Process.Pid, make(chan struct{})
		m.groups, m.killed, m.ended = []int{pid}, false, ended
		go func() {
			defer close(ended)
			err := cmd.Wait()
			if wasKilled := c.removeProcesses(m); !wasKilled {
				c.fail(m.unexpectedEnd(err, begin))
			}
		}()
	}
}

// exitTimeout is how long killed processes may take to release their ports and files.
const exitTimeout = 5 * time.Second

// removeProcesses kills the processes that remain after the command of a node has ended.
func (c *cluster) removeProcesses(m *member) (wasKilled bool) {
	c.mu.Lock()
	groups, wasKilled := m.groups, m.killed
	m.groups = nil
	c.mu.Unlock()
	defer c.watchdog.guard(groups[0])
	left := append(readProcesses().familyOf(groups).groups, groups[0])
	for began := time.Now(); len(left) > 0 && time.Since(began) < exitTimeout; left = readProcesses().familyOf(left).groups {
		signalGroups(left, sigKill)
		time.Sleep(taskPause)
	}
	return wasKilled
}

// maxLastOutput is how much of a log is searched for the reason of an end, in bytes. A usage can be long.
const maxLastOutput = 64 << 10

// unexpectedEnd explains the end of a node with a line that it has logged after begin.
func (m *member) unexpectedEnd(exit error, begin int64) error {
	if exit == nil {
		exit = errors.New("exit status 0; a node must stay in the foreground")
	}
	end, _ := m.log.Seek(0, io.SeekEnd)
	begin = max(begin, end-maxLastOutput)
	tail, _ := io.ReadAll(io.NewSectionReader(m.log, begin, end-begin))
	var last lastLine
	for line := range bytes.Lines(tail) {
		if !bytes.HasPrefix(line, []byte(notePrefix)) {
			_, _ = last.Write(line)
		}
	}
	m.note(fmt.Sprint("ended by itself: ", exit))
	if line := last.String(); line != "" {
		exit = fmt.Errorf("%w: %s", exit, line)
	}
	return fmt.Errorf("node %d ended by itself (%w); its log is %s", m.id, exit, m.log.Name())
}

// trackInterval is the time after which the watchdog knows of a new process group of a node.
const trackInterval = time.Second

// track finds the process groups that nodes have created, and returns all their groups.
func (c *cluster) track(members []*member) (all []int) {
	processes := readProcesses()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range members {
		if m.groups == nil {
			continue
		}
		pid := m.groups[0]
		m.groups = append([]int{pid}, slices.DeleteFunc(processes.familyOf(m.groups).groups, func(group int) bool { return group == pid })...)
		c.watchdog.guard(pid, m.groups...)
		all = append(all, m.groups...)
	}
	return all
}

// groups returns the known process groups of each node.
func (c *cluster) groups() (groups [][]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		groups = append(groups, m.groups)
	}
	return groups
}

// killTimeout is how long a node may take to end after SIGKILL.
const killTimeout = 30 * time.Second

// sendKill kills nodes at the same moment.
func (c *cluster) sendKill(members []*member) {
	c.mu.Lock()
	for _, m := range members {
		m.killed = true
		signalGroups(m.groups, sigStop) // at once; a dead process would not lead to its children
	}
	c.mu.Unlock()
	signalGroups(c.track(members), sigKill)
}

// kill also waits for their end.
func (c *cluster) kill(members []*member) {
	c.sendKill(members)
	waiting, cancel := context.WithTimeout(context.Background(), killTimeout)
	defer cancel()
	for _, m := range members {
		if m.ended == nil {
			continue
		}
		select {
		case <-m.ended:
		case <-waiting.Done():
			c.fail(fmt.Errorf("node %d did not end within %v after SIGKILL; it must not run as another user", m.id, killTimeout))
		}
	}
}

// close ends all processes and proxies, and removes the directories of the nodes.
func (c *cluster) close() {
	if c == nil {
		return
	}
	c.stop()
	c.tracker.Wait()
	c.kill(c.members)
	c.network.running.Wait()
	for _, m := range c.members {
		m.log.Close()
	}
	c.unmountDisks()
	c.placeholders.ports.Release()
	if err := c.watchdog.stop(); err != nil {
		c.logger.Warn("could not remove the data of the nodes", "error", err)
	}
}

// failure returns the reason why a node has ended by itself, or nil.
func (c *cluster) failure() error {
	if c == nil {
		return nil
	}
	return context.Cause(c.healthy)
}

// whileHealthy returns a context that also ends when a node ends by itself.
func (c *cluster) whileHealthy(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if c != nil {
		context.AfterFunc(c.healthy, cancel)
	}
	return ctx, cancel
}
