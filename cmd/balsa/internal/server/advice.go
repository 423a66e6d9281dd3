package server

import (
	"errors"
	"fmt"
	"io/fs"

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
		advice = "--seed-gossip-addrs must lead to nodes with the same --cluster-name. For a new cluster of N nodes, start each of them with --bootstrap-expect N"
	default:
		return err
	}
	return fmt.Errorf("%w. %s", err, advice)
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
