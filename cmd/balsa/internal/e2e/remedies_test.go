//go:build unix

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

// These tests damage a data directory, and do what the message of the node says. The remedies
// for other losses are carried out here:
//
//	deleted_dir_test.go  files are deleted while the node runs
//	diverged_test.go     the log conflicts with the leader's
//	recovering_test.go   the end of the log is lost
//	overview_test.go     the majority is lost; a node has created a new cluster by mistake
//	growth_test.go       a member returns with an empty directory; a removed one with its old one
//
// Package linearizability_test/internal/safeguards has the remedy for two nodes with copies of one directory.

// copied returns a node that is not running, with a copy of the data directory of a stopped one.
func (n *node) copied(t *testing.T) *node {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "a copy") // commands must quote the name
	noErrors(t, os.CopyFS(dir, os.DirFS(n.dir)))
	return &node{id: n.id, dir: dir, api: anyPort, rpc: anyPort, gossip: anyPort}
}

// damage runs a command in the data directory.
func (n *node) damage(t *testing.T, command string) {
	t.Helper()
	n.follow(t, fmt.Sprintf("cd '%s' && %s", n.dir, command))
}

// damageLastEntry changes the last log entry so that only its own checksum reveals it.
func (n *node) damageLastEntry(t *testing.T) {
	t.Helper()
	db, err := pebble.Open(filepath.Join(n.dir, "log"), &pebble.Options{})
	noErrors(t, err)
	entries, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte("e"), UpperBound: []byte("f")})
	noErrors(t, err)
	if !entries.Last() {
		t.Fatal("the log is empty")
	}
	entry := bytes.Clone(entries.Value())
	entry[len(entry)-1] ^= 1
	noErrors(t, db.Set(entries.Key(), entry, pebble.Sync), entries.Close(), db.Close())
}

// damageUnusedTable adds a damaged table to the log that holds no entry, as if they all were compacted.
func (n *node) damageUnusedTable(t *testing.T) {
	t.Helper()
	db, err := pebble.Open(filepath.Join(n.dir, "log"), &pebble.Options{DisableAutomaticCompactions: true})
	noErrors(t, err)
	noErrors(t, db.Set([]byte("unused"), nil, pebble.Sync), db.Flush(), db.Close())
	tables, err := fs.Glob(os.DirFS(n.dir), "log/*.sst")
	noErrors(t, err)
	newest := filepath.Join(n.dir, slices.Max(tables))
	table, err := os.ReadFile(newest)
	noErrors(t, err)
	table[len(table)-20] ^= 1 // in the footer
	noErrors(t, os.WriteFile(newest, table, 0o600))
}

// damageRecord changes a record of the state so that only its own checksum reveals it.
func (n *node) damageRecord(t *testing.T, key string) {
	t.Helper()
	db, err := pebble.Open(filepath.Join(n.dir, "state"), &pebble.Options{})
	noErrors(t, err)
	stored, closer, err := db.Get([]byte(key))
	noErrors(t, err)
	record := bytes.Clone(stored)
	record[len(record)-1] ^= 1
	noErrors(t, closer.Close(), db.Set([]byte(key), record, pebble.Sync), db.Close())
}

// reportedDamage checks that the log, the status and balsa status show damage, and returns the remedy.
func (n *node) reportedDamage(t *testing.T) string {
	t.Helper()
	const warning = "cannot read some of its data"
	n.out.Await(t, warning)
	status, err := n.status(t.Context())
	noErrors(t, err)
	out, _ := runBalsa(t, "status", "--endpoints", n.api)
	if !strings.Contains(status.Message, warning) || !strings.Contains(strings.Join(strings.Fields(out), " "), warning) {
		t.Fatalf("the status is %q, and balsa status prints:\n%s", status.Message, out)
	}
	if strings.Contains(status.Message+out, "key-3") { // clients that may not list it can read both
		t.Errorf("the damaged key is in the status %q, or in:\n%s", status.Message, out)
	}
	return commandIn(t, status.Message, "mv")
}

// refusal starts a node that must end with an error that contains the text, and returns its output.
func (n *node) refusal(t *testing.T, text string) string {
	t.Helper()
	args := n.serve(t)
	out, code := runBalsa(t, args...)
	reason := lastWords(t, args, out)
	if code != exitError || !strings.Contains(reason, text) {
		t.Fatalf("node %d has ended with code %d, want an error with %q: %s", n.id, code, text, out)
	}
	return reason
}

// recoverAsAdvised runs balsa recover and all commands that it asks for.
func (n *node) recoverAsAdvised(t *testing.T, message string) {
	t.Helper()
	command := commandIn(t, message, "balsa recover")
	if !strings.Contains(command, "--id") {
		command += fmt.Sprintf(" --id %d --data-dir '%s'", n.id, n.dir)
	}
	for range 4 {
		out, code := n.inShell(t, command)
		moves := regexp.MustCompile("`(mv [^`]*)`").FindAllStringSubmatch(out, -1)
		switch {
		case code == exitOK:
			return
		case strings.Contains(out, "repeat the command with --"+recoverFlag):
			command += " --" + recoverFlag
		case len(moves) == 0:
			t.Fatalf("%s has no remedy: %s", command, out)
		}
		for _, move := range moves {
			n.follow(t, move[1])
		}
	}
	t.Fatalf("the remedies of %s lead in a circle", command)
}

func TestRemediesForSingleNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	const keys = 10
	intact := aloneNode(t)
	intact.stopCleanly(t)
	older := intact.copied(t)
	intact.restart(t)
	writeKeys(t, 0, keys, intact)
	backup := filepath.Join(t.TempDir(), "x.backup")
	saveCluster(t, backup, intact)
	intact.stopCleanly(t)
	foreign := aloneNode(t)
	foreign.stopCleanly(t)

	run := func(name string, damageAndRepair func(t *testing.T, n *node)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := intact.copied(t)
			damageAndRepair(t, n)
			n.restart(t)
			wantKeys(t, keys, n)
			put(t, clientOf(t, n), "key", "value")
		})
	}
	for _, c := range []struct{ name, damage, message string }{
		{"no marker", "rm log.marker", "tail marker"},
		{"another marker", fmt.Sprintf("cp '%s/log.marker' .", foreign.dir), "tail marker"},
		{"no log", "rm -r log", "tail marker"},
		{"no log and no marker", "rm -r log log.marker", "is empty or gone"},
		{"no table in the log", "rm log/*.sst", "is damaged"},
		{"older log and marker", fmt.Sprintf("rm -r log && cp -R '%s/log' '%[1]s/log.marker' .", older.dir), "matching pair"},
	} {
		run(c.name, func(t *testing.T, n *node) {
			n.damage(t, c.damage)
			n.recoverAsAdvised(t, n.refusal(t, c.message))
		})
	}
	run("damaged entry", func(t *testing.T, n *node) {
		n.damageLastEntry(t)
		n.recoverAsAdvised(t, n.refusal(t, "No other server votes"))
	})
	run("damaged table that a recovery does not read", func(t *testing.T, n *node) {
		n.damageUnusedTable(t)
		n.recoverAsAdvised(t, n.refusal(t, "is damaged"))
	})
	run("moved marker", func(t *testing.T, n *node) {
		n.damage(t, "mv log.marker moved")
		n.refusal(t, "put the matching pair back")
		n.damage(t, "mv moved log.marker")
	})
	run("moved log and marker", func(t *testing.T, n *node) {
		n.damage(t, "mkdir moved && mv log log.marker moved")
		n.refusal(t, "put them in place of the empty ones")
		n.damage(t, "rm -r log log.marker && mv moved/* .")
	})
	run("damaged state", func(t *testing.T, n *node) {
		n.damage(t, "rm state/*.sst")
		n.follow(t, commandIn(t, n.refusal(t, "The log still has every write"), "mv"))
	})
	run("damaged configuration in the state", func(t *testing.T, n *node) {
		n.damageRecord(t, "mconfiguration")
		n.follow(t, commandIn(t, n.refusal(t, "The log still has every write"), "mv"))
	})
	run("damaged state during a recovery", func(t *testing.T, n *node) {
		n.damageRecord(t, "mconfiguration")
		n.recoverAsAdvised(t, "`balsa recover`")
	})
	run("damaged key", func(t *testing.T, n *node) {
		n.damageRecord(t, "kkey-3")
		n.restart(t)
		n.ready(t)
		var remedy string
		for _, path := range []string{"kv?prefix=key-", "kv/key-3", "kv/key-3?consistency=stale", "kv/key-3?consistency=stale&min_revision=1"} {
			response, err := http.Get("http://" + n.api + "/api/" + path)
			noErrors(t, err)
			var problem wire.Problem
			noErrors(t, json.NewDecoder(response.Body).Decode(&problem), response.Body.Close())
			remedy = commandIn(t, problem.Detail, "mv")
		}
		n.reportedDamage(t)
		n.stopCleanly(t)
		n.follow(t, remedy)
	})
	run("damaged key in a backup", func(t *testing.T, n *node) {
		n.damageRecord(t, "kkey-3")
		n.restart(t)
		n.ready(t)
		out, code := runBalsa(t, "backup", filepath.Join(t.TempDir(), "file"), "--endpoints", n.api)
		if code == exitOK || !strings.Contains(out, "balsa status") || strings.Contains(out, "Start these nodes") {
			t.Errorf("balsa backup ends with code %d: %s", code, out)
		}
		remedy := n.reportedDamage(t)
		n.stopCleanly(t)
		n.follow(t, remedy)
	})
	run("damaged state and short log", func(t *testing.T, n *node) {
		n.recoverAsAdvised(t, "`balsa recover`") // the log of a new cluster begins after its state
		n.damage(t, "rm state/*.sst")
		n.refusal(t, "create a new cluster from a backup with balsa restore")
		n.dir += " restored"
		n.follow(t, fmt.Sprintf("balsa restore '%s' --id 1 --data-dir '%s'", backup, n.dir))
	})
	run("damaged state and a copy", func(t *testing.T, n *node) {
		n.recoverAsAdvised(t, "`balsa recover`")
		before := n.copied(t)
		n.damage(t, "rm state/*.sst")
		n.refusal(t, "start the node with a copy of it from before the damage")
		n.dir = before.dir
	})
	run("damaged state and a learner", func(t *testing.T, n *node) {
		n.recoverAsAdvised(t, "`balsa recover`")
		n.args = []string{"--max-voters", "1"}
		n.restart(t)
		learner := startNode(t, 2, filepath.Join(t.TempDir(), "n2"), "--seed-gossip-addrs", n.gossip)
		wantKeys(t, keys, learner)
		n.stopCleanly(t)
		n.damage(t, "rm state/*.sst")
		n.refusal(t, "run balsa status on a learner")
		advice := learner.advice(t, "Last resort, if node 1 is permanently lost")
		learner.stopCleanly(t)
		follow(t, advice)
		learner.restart(t)
		followInit(t, advice)
		learner.kill() // the cluster must not need a second init
		*n = *learner
	})
	run("damaged restart counter", func(t *testing.T, n *node) {
		n.damage(t, "echo x > generation")
		n.restart(t)
		n.out.Await(t, "delete the file and start again")
		n.stopCleanly(t)
		n.damage(t, "rm generation")
	})
}

func TestRemediesForMemberOfCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t, "--stabilization-time", "600ms")
	writeKeys(t, 0, 10, nodes...)
	n, other := nodes[0], nodes[1] // the first node has no seeds, so it could create a new cluster
	wantKeys(t, 10, n)

	n.stopCleanly(t)
	n.damageLastEntry(t)
	n.refusal(t, "Start this node again")
	n.restart(t)
	n.ready(t)

	for damage, message := range map[string]string{"rm log.marker": "tail marker", "rm -r log log.marker": "is empty or gone"} {
		n.stopCleanly(t)
		n.damage(t, damage)
		out := n.refusal(t, message)
		if !strings.Contains(out, "a new --data-dir and the gossip address of a member as --seed-gossip-addrs") {
			t.Fatal(out)
		}
		words := strings.Fields(commandIn(t, out, "balsa remove"))
		if !slices.Contains(words, "1") {
			words = append(words, "1")
		}
		n.followEventually(t, strings.Join(words, " ")+" --endpoints "+other.api)
		n.startEmpty(t, other, 3)
		wantKeys(t, 10, n)
	}
}
