package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"balsa/cmd/internal/child"
	"balsa/cmd/internal/course/node"
	"balsa/cmd/internal/logqueue"
	"balsa/kv/history"
	"balsa/raft/platform"
	"balsa/rpc/ports"
)

// cluster starts and kills the nodes as the student asks.
type cluster struct {
	program, dir string
	members      []*member
	// out does not block: a server that waits in a print would seem to have an endless loop.
	out   *logqueue.Queue
	ended chan ending
	view  view
}

type member struct {
	id       int
	api, rpc string
	process  *os.Process // nil if the node is down
	// hasAnswered is set when the process has first told its status.
	hasAnswered bool
	// failure is the line about a panic or an endless loop. It is valid when the process has ended.
	failure string
}

type ending struct {
	*member
	err error
}

// runCluster runs the nodes until the context or the standard input ends. port is that of the API
// of n1; 0 selects any free ports.
func runCluster(ctx context.Context, program, dir string, port int) error {
	var reserved ports.Set
	defer reserved.Release() // not earlier, because a node may restart
	members, err := plan(port, &reserved)
	if err != nil {
		return err
	}
	out := logqueue.New(os.Stdout, func(lines uint64) []byte { return fmt.Appendf(nil, "(%d lines are missing here)\n", lines) })
	c := &cluster{program: program, dir: dir, members: members, out: out, ended: make(chan ending, nodes)}
	defer c.stop()
	for _, m := range members {
		if err := c.start(m); err != nil {
			return err
		}
	}
	c.printBanner()
	typed := make(chan string)
	go func() { // it ends with the process, because nothing interrupts its read
		defer close(typed)
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			typed <- lines.Text()
		}
	}()
	for polls := time.Tick(pollInterval); err == nil; {
		select {
		case <-ctx.Done():
			return nil
		case line, open := <-typed:
			if !open || strings.TrimSpace(line) == "quit" {
				return nil
			}
			err = c.obey(line)
		case e := <-c.ended:
			err = c.noteEnd(e)
		case <-polls:
			c.printChanges()
		}
	}
	return err
}

// plan selects the addresses of the nodes.
func plan(first int, reserved *ports.Set) (members []*member, err error) {
	for i := range nodes {
		m := &member{id: i + 1}
		if first == 0 {
			m.api, err = reserved.Reserve(ports.Localhost)
		} else {
			m.api, err = freeAddress(first + i)
		}
		if err == nil {
			m.rpc, err = reserved.Reserve(ports.Localhost)
		}
		if err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	return members, nil
}

func freeAddress(port int) (string, error) {
	release, err := ports.Hold(port)
	if platform.IsErrno(err, syscall.EADDRINUSE) {
		return "", fmt.Errorf("port %d is in use: stop the process that uses it (balsa demo?), or add --base-api-port 0 to use any free ports", port)
	}
	if err != nil {
		return "", err
	}
	release()
	return net.JoinHostPort(ports.Localhost, strconv.Itoa(port)), nil
}

func (c *cluster) printf(format string, args ...any) { fmt.Fprintf(c.out, format+"\n", args...) }

func (c *cluster) start(m *member) error {
	cmd := exec.Command(c.program, "node", strconv.Itoa(m.id), filepath.Join(c.dir, fmt.Sprint("n", m.id)), m.api, m.rpc)
	for _, other := range c.members {
		cmd.Args = append(cmd.Args, other.rpc)
	}
	cmd.WaitDelay = time.Second // a process of the student's program may keep the output open
	err := child.Start(cmd, func(line string) {
		text := fmt.Sprintf("n%d| %s\n", m.id, history.Printable(strings.ReplaceAll(line, "\t", "    ")))
		if strings.HasPrefix(line, node.ServerErrorPrefix) {
			m.failure = text
		} else if line != "" {
			fmt.Fprint(c.out, text)
		}
	}, func(err error) { c.ended <- ending{m, err} })
	m.process, m.hasAnswered = cmd.Process, false
	return err
}

// noteEnd reports the end of a node. It returns an error unless the node was killed.
func (c *cluster) noteEnd(e ending) error {
	e.process = nil
	switch exit, _ := errors.AsType[*exec.ExitError](e.err); {
	case exit != nil && exit.ExitCode() == exitServerError:
		return errWrong
	case exit != nil && exit.ExitCode() == exitError:
		return fmt.Errorf("n%d cannot continue: see its last lines above", e.id)
	}
	c.printf("n%d was killed. To restart it, type: start %d", e.id, e.id)
	return nil
}

const commands = "kill N, start N, log N, or quit"

// obey executes a line that the student has typed.
func (c *cluster) obey(line string) error {
	words := strings.Fields(line)
	if len(words) == 0 {
		c.printTable(c.poll())
		return nil
	}
	id, _ := strconv.Atoi(strings.TrimPrefix(words[len(words)-1], "n"))
	if len(words) != 2 || id < 1 || id > nodes || !slices.Contains([]string{"kill", "start", "log"}, words[0]) {
		c.printf("Type %s. N is 1, 2 or 3. Other commands need another terminal.", commands)
		return nil
	}
	switch m := c.members[id-1]; {
	case words[0] == "start" && m.process != nil:
		c.printf("n%d is already running.", id)
	case words[0] == "start":
		if err := c.start(m); err != nil {
			return err
		}
		c.printf("n%d starts again from its disk, as process %d.", id, m.process.Pid)
	case m.process == nil:
		c.printf("n%d is down. To restart it, type: start %d", id, id)
	case words[0] == "log":
		c.printLog(m)
	default:
		_ = m.process.Kill()   // it may just have ended
		for m.process != nil { // the next line may start it again
			if err := c.noteEnd(<-c.ended); err != nil {
				return err
			}
		}
	}
	return nil
}

// stop kills the nodes, and says why. That bypasses the queue, which is full after an endless loop
// that prints.
func (c *cluster) stop() {
	running := 0
	for _, m := range c.members {
		if m.process != nil {
			_ = m.process.Kill() // it may just have ended
			running++
		}
	}
	for range running {
		<-c.ended
	}
	c.out.Close()
	var failures strings.Builder
	for _, m := range c.members {
		failures.WriteString(m.failure)
	}
	fmt.Fprintf(logqueue.LastWords{Out: os.Stdout}, "%s\nAll nodes have stopped. The next run continues with their logs, unless you delete the folder\n  %s\n", failures.String(), c.dir)
}
