package docs_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

func needMachines(t *testing.T, shell string) {
	t.Helper()
	for _, program := range []string{"ip", "nft", "curl", shell} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("this test needs", program)
		}
	}
	if out, err := exec.Command("unshare", "--mount", "--net", "sh", "-c", "ip link && nft list tables").CombinedOutput(); err != nil {
		t.Skipf("this test needs the right to create namespaces: %v: %s", err, out)
	}
}

// runOnMachines runs a script that can log in to machines which consist of namespaces: see testdata/machines.
func runOnMachines(t *testing.T, shell, dir, script string) {
	t.Helper()
	machines, err := filepath.Abs("internal/testdata/machines")
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", machines, self, shell)
	command.Dir, command.Stdin = dir, strings.NewReader(script)
	command.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "ZDOTDIR="+dir, "no_proxy=*")
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// debianHosts installs balsa. As on Debian, each machine knows its own name as 127.0.1.1.
const debianHosts = `
for id in 1 2 3; do
  printf '127.0.0.1 localhost\n127.0.1.1 db%s\n127.0.0.1 rebound.example\n' $id >hosts
  printf '10.0.0.%s db%s\n' 1 1 2 2 3 3 | grep -v db$id >>hosts
  scp hosts root@db$id:/etc
  scp balsa root@db$id:/usr/local/bin
done
`

func TestThreeMachinesOnTrustedNetwork(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needMachines(t, "zsh")
	_, section, _ := strings.Cut(readText(t, "run/installing.md"), "\n## Three machines on a trusted network\n")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, 2)
	// The reader comes from the README, whose nodes have left their data in the folder on db1.
	script := debianHosts + "ssh root@db1 'cd /var/lib; ln -s /usr/local/bin/balsa .; zsh -ef' <<'END'\n"
	readme := consoleBlocks(t, "../README.md", "Run it")[2]
	for _, s := range readme[:3] {
		script += s.command + " &\nnodes+=($!)\n"
	}
	script += readme[3].command + "\n"
	script += "./balsa put readme done --retry --timeout 1m\nkill $nodes\nwait\nEND\n"
	for _, id := range []string{"1", "2", "3"} {
		serve := strings.Replace(blocks[0][1], "ID=1 IP=10.0.0.1\n", "ID="+id+" IP=10.0.0."+id+"\n", 1)
		script += "ssh root@db" + id + " 'cd /var/lib; HOME=/var/lib zsh -f' <<'END' &\n" + serve + "END\n"
	}
	script += blocks[1][1] + `
[ "$(balsa get hello --endpoints 10.0.0.3:8080)" = world ]
[ "$(balsa list --keys-only)" = hello ]
[ "$(balsa members --output json | tr -d ' \n' | grep -c '"voters":\[1,2,3\]')" = 1 ]
`
	runOnMachines(t, "zsh", build(t), script)
}

func TestNodesOnLoopbackNameTheCause(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needMachines(t, "bash")
	runOnMachines(t, "bash", build(t), debianHosts+`
serve() {
  ssh root@db$1 balsa serve --id $1 --data-dir /var/lib/node --insecure --api-addr db$1:8080 "${@:2}" >log$1 2>&1 </dev/null &
  until ssh root@db$1 curl --silent db$1:8080/healthz; do kill -0 $!; sleep 0.1; done
}
names() {
  ssh root@db$1 balsa status --endpoints db$1:8080 2>&1 | tr -s ' \n' ' ' | tee status || true
  grep -F -e "$2" status
  grep -F -e "$2" log$1
  if grep -e --seed -e --cluster-name status; then exit 1; fi
}
founder=(--seed-gossip-addrs db1:9000,db2:9000,db3:9000)
serve 1 --rpc-addr db1:21001 --gossip-addr db1:9000 "${founder[@]}"
names 1 '--rpc-addr db1:21001 (this machine resolves db1 to 127.0.1.1) and for --gossip-addr db1:9000'
serve 2 --rpc-addr 10.0.0.2:21001 "${founder[@]}"
names 2 'uses loopback for --gossip-addr 127.0.0.1:9000.'
serve 3 --rpc-addr 10.0.0.3:21001
ssh root@db3 balsa init 3 --endpoints db3:8080
ssh root@db3 balsa status --endpoints db3:8080 --wait 1m
names 3 'uses loopback for --gossip-addr 127.0.0.1:9000.'

code() { ssh root@db1 curl --silent --output /dev/null --write-out '%{http_code}' "$@"; }
[ "$(code db1:8080/api/cluster)" = 200 ]
[ "$(code db1:8080/api/cluster --header Host:rebound.example)" = 421 ]
[ "$(code db1:8080/api/cluster --header Host:www.db1)" = 421 ]
`)
}
