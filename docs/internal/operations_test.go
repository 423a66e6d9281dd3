package docs_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// TestBackupCommands follows the section about backups: it saves a cluster of one node, restores it
// next to the first one, and gets back the keys that were deleted in between.
func TestBackupCommands(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("the commands need jq")
	}
	const before = `for key in deleted changed expiring $'\xff' $'\xfe'; do balsa put "app/$key" old; done; balsa put other old`
	for name, c := range map[string]struct{ accident, want string }{
		"some keys": {
			`balsa del app/deleted; balsa del $'app/\xff'; balsa del other
			balsa put app/changed new; balsa put app/added new; balsa put app/expiring new --ttl 1h; balsa put $'app/\xfe' new`,
			"added=new changed=new deleted=old expiring=new \xfe=new \xff=old",
		},
		"all keys": {`balsa del --prefix app/; balsa del other`, "changed=old deleted=old expiring=old \xfe=old \xff=old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := build(t)
			live, restored := startNode(t, dir), testcluster.FreeAddresses(t, 1)[0]
			env := []string{"PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH"), "BALSA_ENDPOINTS=" + live, "BALSA_TIMEOUT=20s"}
			replace := strings.NewReplacer("127.0.0.1:3011", restored, "127.0.0.1:21011", "127.0.0.1:0", "127.0.0.1:20011", "127.0.0.1:0")
			shown{command: "set -e; " + before}.run(t, dir, replace, env)
			for _, s := range slices.Concat(consoleBlocks(t, "run/operations.md", "Back up and restore")...) {
				if args, ok := strings.CutPrefix(s.command, "balsa serve "); ok {
					shown{command: "set -e; " + c.accident}.run(t, dir, replace, env)
					start(t, dir, append([]string{"serve"}, strings.Fields(replace.Replace(args))...)...)
					continue
				}
				s.run(t, dir, replace, env)
			}
			shown{command: "balsa get other --endpoints " + restored, output: "old"}.run(t, dir, replace, env)
			shown{command: "balsa get other; test $? = 3"}.run(t, dir, replace, env)
			const list = `for key in added changed deleted expiring $'\xfe' $'\xff'; do
				if value=$(balsa get "app/$key" 2>/dev/null); then printf '%s=%s ' "$key" "$value"; fi; done`
			shown{command: list, output: c.want}.run(t, dir, replace, env)
			checkAllIgnored(t, dir)
		})
	}
}
