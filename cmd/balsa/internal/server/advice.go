package server

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/cmd/internal/shell"
	"balsa/gossip/cluster"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/rpc/certs"
)

// withAdvice adds to an error of a library the flags and commands for its remedy.
func (s *server) withAdvice(err error) error {
	var advice string
	switch {
	case errors.Is(err, logstore.ErrUnusable), errors.Is(err, raft.ErrStateBeyondLog):
		advice = fmt.Sprintf("To replace this node, run `balsa remove %d` on another one, and start this node with %s. "+
			"To recover a cluster, run `%s`, which shows what can be saved", s.cfg.ID, newDirectory, s.recoverCommand())
	case errors.As(err, new(*logstore.WrongNodeError)), errors.Is(err, kv.ErrWrongIdentity):
		advice = "Correct --id or --data-dir"
	case errors.As(err, new(*RemovedError)):
		advice = "For that, start it with " + newDirectory
	case errors.Is(err, cluster.ErrIDInUse):
		advice = fmt.Sprintf("Correct --id or --data-dir, or run `balsa remove %d`", s.cfg.ID)
	case errors.Is(err, cluster.ErrNoClusterFound):
		advice = "--seed-gossip-addrs must lead to nodes with the same --cluster-name, whose --gossip-addr this machine can reach. " +
			"For a new cluster, run `balsa init`, but not if this node should have data"
	default:
		return err
	}
	return fmt.Errorf("%w. %s", err, advice)
}

// describeWaiting describes what this server is waiting for before it becomes a member.
func (s *server) describeWaiting() string {
	if problem := s.describeMissingFile(); problem != "" {
		return problem
	}
	err := s.cluster.NotJoined()
	if s.startedEmpty && !s.hasJoined() {
		err = fmt.Errorf("%w. The data directory is empty: "+
			"if this node should have data, check --data-dir, or mount its volume and restart it", err)
	}
	if s.loopbackProblem != "" && !errors.Is(err, cluster.ErrIDInUse) {
		return err.Error() + "; " + s.loopbackProblem
	}
	return s.withAdvice(err).Error()
}

// newDirectory is what a node needs to join again. The old directory stays, in case it is still needed.
const newDirectory = "a new --data-dir and the gossip address of a member as --seed-gossip-addrs"

func (s *server) recoverCommand() string {
	return shell.Command("balsa", "recover", "--id", fmt.Sprint(uint64(s.cfg.ID)), "--data-dir", s.cfg.DataDir)
}

// ExplainCertificates adds the flags to an error that opening the files has returned.
func ExplainCertificates(files certs.Files, err error) error {
	switch {
	case errors.Is(err, certs.ErrIncomplete):
		return fmt.Errorf("%w; set --certs-dir, or --ca-file with --cert-file and --key-file", err)
	case errors.Is(err, fs.ErrNotExist) && files.Dir != "":
		return fmt.Errorf("%w; for files with other names, set --ca-file, --cert-file and --key-file", err)
	}
	return err
}

// timeoutAdvice returns the zero value unless a voter is too far away for the timeouts.
func (s *server) timeoutAdvice() overview.TimeoutAdvice {
	problem, heartbeat, election := s.cluster.TimeoutAdvice()
	if problem == "" {
		return overview.TimeoutAdvice{}
	}
	return overview.TimeoutAdvice{Problem: problem, Flags: s.cfg.timeoutFlags(heartbeat, election), ElectionMS: election.Milliseconds()}
}

// timeoutFlags returns the flags that set these timeouts, and raise the settings that depend on them.
func (c Config) timeoutFlags(heartbeat, election time.Duration) string {
	flags := fmt.Sprintf("--heartbeat-interval %v --election-timeout %v", heartbeat, election)
	if failover := min(2*election+5*heartbeat, maxRequestTimeout); c.RequestTimeout < failover {
		flags += fmt.Sprintf(" --request-timeout %v", failover)
	}
	if c.Election = election; c.StabilizationTime != 0 && c.StabilizationTime < c.contactTimeout() {
		flags += fmt.Sprintf(" --stabilization-time %v", c.contactTimeout())
	}
	return flags
}
