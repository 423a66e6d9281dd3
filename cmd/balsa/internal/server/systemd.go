package server

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"balsa/api/wire"
)

const (
	// startWithoutProgress is how long a node waits for a leader, or for more data from it, until it
	// reports its start anyway.
	startWithoutProgress = 30 * time.Second
	// startWithoutRoom replaces it for a node that has no room. Such a node often still catches up, for
	// example if it has only reached the quota.
	startWithoutRoom = 5 * time.Second
	// longestStart ends the wait of a node that is slower than the writes, and never catches up.
	longestStart = time.Hour
	// maxStatusLength is in characters. systemd drops a message of more than 4096 bytes.
	maxStatusLength = 1000
)

// reportStart tells systemd that this node has started: "systemctl restart" returns then, and the
// operator restarts the next node. So the node must be ready first, as /readyz defines it, unless it
// cannot get there by itself. Until ctx ends, it also updates the line that "systemctl status" shows.
func (s *server) reportStart(ctx context.Context) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	defer s.notifySystemd("STATUS=") // systemd would show the last one for a node that has stopped
	start := startProgress{began: time.Now(), advanced: time.Now()}
	started, shown := false, ""
	for {
		ready := !started && (clusterView{s}).Ready(ctx) == nil
		status, err := (clusterView{s}).Status(ctx)
		line := statusLine(status)
		switch {
		case err != nil:
		case ready, !started && start.needsOperator(time.Now(), status):
			started, shown = s.notifySystemd("READY=1\n"+line), line
		case line != shown && s.notifySystemd(line):
			shown = line
		}
		pause := 100 * time.Millisecond
		if started {
			pause = time.Second
		}
		select {
		case <-afterAbout(pause):
		case <-ctx.Done():
			return
		}
	}
}

// statusLine returns the assignment to STATUS. A line break, for example in the name of another node,
// would begin another assignment.
func statusLine(status wire.ClusterStatus) string {
	message := strings.Join(strings.Fields(strings.ToValidUTF8(status.Message, "?")), " ")
	return fmt.Sprintf("STATUS=%s: %.*s", status.State, maxStatusLength, message)
}

// startProgress follows a node that is not ready yet.
type startProgress struct {
	// advanced is when the node last exceeded the highest applied index or received size so far.
	began, advanced        time.Time
	applied, snapshotBytes uint64
}

// needsOperator reports whether the node will not become ready unless someone starts other nodes or
// repairs something. That person may be waiting for systemctl, or for the machine to boot. Most
// causes have no state of their own, but all of them stop the progress.
func (p *startProgress) needsOperator(now time.Time, status wire.ClusterStatus) bool {
	var received uint64
	if status.Receiving != nil {
		received = status.Receiving.Bytes
	}
	if status.AppliedIndex > p.applied || received > p.snapshotBytes {
		p.applied, p.snapshotBytes = max(p.applied, status.AppliedIndex), max(p.snapshotBytes, received)
		p.advanced = now
	}
	switch status.State {
	case stateWaiting, stateDiverged, stateFilesMissing:
		return true
	case stateStarting: // opening a large store shows no progress
		p.advanced = now
	}
	patience := startWithoutProgress
	if status.Full != "" {
		patience = startWithoutRoom
	}
	return now.Sub(p.advanced) >= patience || now.Sub(p.began) >= longestStart
}

// notifySystemd sends a message to the service manager that has started this process, if it expects
// one; see sd_notify(3). It reports whether it has sent the message.
func (s *server) notifySystemd(message string) bool {
	socket := os.Getenv("NOTIFY_SOCKET") // net.Dial also accepts abstract sockets, which begin with "@"
	if socket == "" {
		return false
	}
	err := sendDatagram(socket, message)
	if err != nil {
		s.notifyFailed.Do(func() { s.log.Warn("cannot send the state of this node to systemd", "error", err) })
	}
	return err == nil
}

func sendDatagram(socket, message string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(message))
	return err
}
