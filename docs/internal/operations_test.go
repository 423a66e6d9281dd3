package docs_test

import (
	"os"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// TestBackupCommands follows the section about backups: it saves a cluster of one node, and
// restores it next to the first one.
func TestBackupCommands(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir := build(t)
	old := startNode(t, dir)
	env := []string{"PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH"), "BALSA_ENDPOINTS=" + old, "BALSA_TIMEOUT=20s"}
	shown{command: "balsa put hello world"}.run(t, dir, strings.NewReplacer(), env)

	restored := testcluster.FreeAddresses(t, 1)[0]
	replace := strings.NewReplacer("127.0.0.1:3011", restored, "127.0.0.1:21011", "127.0.0.1:0", "127.0.0.1:20011", "127.0.0.1:0")
	served := false
	for _, block := range consoleBlocks(t, "run/operations.md", "Back up and restore") {
		for _, s := range block {
			if args, ok := strings.CutPrefix(s.command, "balsa serve "); ok {
				start(t, dir, append([]string{"serve"}, strings.Fields(replace.Replace(args))...)...)
				served = true
				continue
			}
			s.run(t, dir, replace, env)
		}
	}
	if !served {
		t.Fatal("no command starts the restored node")
	}
	shown{command: "balsa get hello --endpoints " + restored, output: "world"}.run(t, dir, strings.NewReplacer(), env)
}
