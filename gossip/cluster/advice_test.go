package cluster

import (
	"go/scanner"
	"go/token"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// ofProgram matches a flag or command that does not apply to a replica. It can use balsa cert.
var ofProgram = regexp.MustCompile("[ `(]--[a-z]|[ `]balsa " +
	"(init|status|members|remove|recover|promote|leave|backup|restore|inspect)\\b")

func TestNoMessageOfLibraryNamesFlagOrCommand(t *testing.T) {
	for _, dir := range []string{"gossip", "gossip/autopilot", "gossip/cluster/internal/bootstrap", "gossip/cluster", "gossip/cluster/internal/disk",
		"raft", "raft/logstore/divergence", "raft/logstore", "raft/node", "raft/platform", "rpc", "rpc/certs"} {
		files, _ := filepath.Glob(filepath.Join("..", "..", dir, "[^.]*.go"))
		if len(files) == 0 {
			t.Errorf("%s has no files", dir)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := os.ReadFile(file)
			check(t, err)
			var s scanner.Scanner
			s.Init(token.NewFileSet().AddFile(file, -1, len(source)), source, nil, 0)
			for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
				if kind == token.STRING && ofProgram.MatchString(text) {
					t.Errorf("%s: use neutral words, and let Wording add the rest: %s", file, text)
				}
			}
		}
	}
}

func TestErrorOfUnusableLogNamesMethods(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := filled(t)
		check(t, os.Remove(filepath.Join(cfg.DataDir, "log.marker")))
		_, err := Replicate(t.Context(), inMemory(cfg), new(text))
		wantError(t, err, "Keep the data directory", "call Replica.Remove", "call Restore")
	})
}

func TestMoreFoundersThanMaxVotersCauseWarning(t *testing.T) {
	for maxVoters, want := range map[int]bool{0: true, 7: false} {
		inBubble(t, func(t *testing.T) {
			var log strings.Builder
			logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			for _, r := range startCluster(t, 7, nil, func(cfg *Config) {
				cfg.Autopilot.MaxVoters = maxVoters
				cfg.Logger = logger
			}) {
				check(t, r.Close())
			}
			if strings.Contains(log.String(), "with Config.Autopilot.MaxVoters 7") != want {
				t.Errorf("with MaxVoters %d, the log is\n%s", maxVoters, &log)
			}
		})
	}
}
