package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/cmd/internal/shell"
	"balsa/gossip/cluster"
	"balsa/kv"
	"balsa/rpc/certs"
)

// wording makes the messages of package cluster name flags and commands.
func (c Config) wording() cluster.Wording {
	recoverCommand := shell.Command("balsa", "recover", "--id", fmt.Sprint(uint64(c.ID)), "--data-dir", c.DataDir)
	return cluster.Wording{
		Settings: map[string]string{
			"ID":                  "--id",
			"DataDir":             "--data-dir",
			"RPCAddr":             "--rpc-addr",
			"GossipAddr":          "--gossip-addr",
			"Seeds":               "--seed-gossip-addrs",
			"Insecure":            "--insecure",
			"Gossip.Name":         "--node-name",
			"Gossip.Cluster":      "--cluster-name",
			"Gossip.Keys":         "--gossip-key-file",
			"Gossip.Advertise":    "--advertise-gossip-addr",
			"Gossip.RPCAddr":      "--advertise-rpc-addr",
			"Gossip.APIAddr":      "--advertise-api-addr",
			"Autopilot.MaxVoters": "--max-voters",

			"Autopilot.StabilizationTime": "--stabilization-time",
			"Autopilot.RemoveDeadAfter":   "--remove-dead-after",
		},
		Init:     "`balsa init`",
		Remove:   fmt.Sprintf("run `balsa remove %d`", c.ID),
		Recover:  fmt.Sprintf("run `%s`, which shows what can be saved", recoverCommand),
		SetAside: setAside,
	}
}

func setAside(paths []string) string {
	suffix := time.Now().UTC().Format(asideSuffix)
	var commands []string
	for _, path := range paths {
		commands = append(commands, "`"+shell.Command("mv", path, path+suffix)+"`")
	}
	return "run " + strings.Join(commands, " and ") + ", and repeat this command"
}

// withAdvice adds to an error of a library the flags and commands for its remedy.
func (s *server) withAdvice(err error) error {
	if errors.Is(err, kv.ErrWrongIdentity) {
		return fmt.Errorf("%w. Correct --id or --data-dir", err)
	}
	return s.cfg.Wording.WithAdvice(err)
}

// describeWaiting describes what this server is waiting for before it becomes a member.
func (s *server) describeWaiting() string {
	return cmp.Or(s.describeMissingFile(), s.cluster.NotJoined().Error())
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
	if stable := c.Autopilot.StabilizationTime; stable != 0 && stable < 2*election { // the autopilot's minimum
		flags += fmt.Sprintf(" --stabilization-time %v", 2*election)
	}
	return flags
}
