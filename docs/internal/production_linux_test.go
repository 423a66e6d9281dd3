package docs_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
)

// checkFirewalls checks that the firewalls drop no packets from nodes, but do drop those from ops. A
// working cluster would not prove the former, because gossip falls back to TCP when UDP is blocked.
// ops repeats its packets, because it may still send the first ones to the MAC address of a replaced machine.
const checkFirewalls = `
unused_drop_rules() { ssh root@$1 nft list table inet balsa | grep -c 'packets 0 .* drop'; }
for host in db1 db2 db3 db5; do [ "$(unused_drop_rules $host)" = 2 ]; done
until [ "$(unused_drop_rules db1)" = 0 ]; do
  ssh root@ops 'echo >/dev/udp/10.0.0.1/9000; ! timeout 1 bash -c ": >/dev/tcp/10.0.0.1/9000"'
done
ssh root@ops '! timeout 1 bash -c ": >/dev/tcp/10.0.0.1/21001"'
`

// moveNode follows "Moving nodes to other addresses" in operations.md.
const moveNode = `
ssh root@db2 'systemctl stop balsa && ip address flush dev eth0 &&
  ip address add 10.0.0.222/24 dev eth0 && ip address add 10.0.0.22/24 dev eth0'
allow_node db2 10.0.0.22
update_firewalls db1 db2 db3 db5
rm certs/node2/node.crt
balsa cert node 2 10.0.0.22 db2
scp certs/node2/node.crt root@db2:/etc/balsa/certs
for host in db1 db2 db3 db5; do ssh root@$host sed --in-place s/10.0.0.2:/10.0.0.22:/ /etc/balsa/balsa.toml; done
ssh root@db2 systemctl start balsa
balsa put moved yes --endpoints 10.0.0.22:8080 --timeout 1m
balsa status --endpoints 10.0.0.22:8080 --wait 1m
`

// TestProductionCommands runs all commands of production.md, on machines that consist of namespaces. It
// needs root.
func TestProductionCommands(t *testing.T) {
	level.Night(t)
	for _, shell := range []string{"bash", "zsh"} {
		t.Run(shell, func(t *testing.T) { testProductionCommands(t, shell) })
	}
}

func testProductionCommands(t *testing.T, shell string) {
	needMachines(t, shell)
	script := productionCommands(t)
	// The nodes on the new machines must be able to answer, too.
	script += "until balsa get hello --endpoints 10.0.0.3:8080 && balsa get hello --endpoints 10.0.0.5:8080; do sleep 0.2; done\n"
	script += "[ \"$(balsa get late || echo $?)\" = 3 ]\n" // it was written after the backup that was restored
	script += "for host in db1 db2 db3 db5; do ssh root@$host grep election-timeout /etc/balsa/balsa.toml; done\n"
	script += checkFirewalls + moveNode

	dir := build(t)
	archive := exec.Command("tar", "--create", "--gzip", "--remove-files", "--file=balsa-test-linux-amd64.tar.gz",
		"--transform=s|^|balsa-test/|", "balsa", "docs/deploy")
	archive.Dir = dir
	if err := os.CopyFS(filepath.Join(dir, "docs/deploy"), os.DirFS("deploy")); err != nil {
		t.Fatal(err)
	}
	if out, err := archive.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	runOnMachines(t, shell, dir, script)
	checkAllIgnored(t, dir, "docs")
}

// productionCommands returns the commands of the page as one script, with the events that they expect.
func productionCommands(t *testing.T) string {
	page, err := os.ReadFile("run/production.md")
	if err != nil {
		t.Fatal(err)
	}
	var script strings.Builder
	for _, block := range regexp.MustCompile("(?s)\n```sh\n(.*?)```").FindAllSubmatch(page, -1) {
		script.Write(block[1])
		script.WriteString("[ $? = 0 ]\n") // bash -e ignores a failure before &&
	}
	commands := script.String()
	for command, before := range map[string]string{
		"install_node() {": "echo 'election-timeout = \"500ms\"' >>common.toml\n",
		"allow_node db3 ":  "machine 3 db3\n", // which replaces the machine with an empty one
		"allow_node db1 ":  "balsa put late write --endpoints 10.0.0.3:8080 --retry\nmachine 1 db1\nmachine 2 db2\n",
		"empty_node() {":   "ssh root@db2 'rm -r /var/lib/balsa/*'\n", // as on a new disk
		"allow_node db5 ":  "machine 5 db5\n",
		// Around the renewal of the clients' certificates.
		"for name in alice ops; do\n":     "cp /run/ops/etc/balsa/certs/client.crt expiring.crt\n",
		"balsa cert ca --certs-dir new\n": "if cmp expiring.crt /run/ops/etc/balsa/certs/client.crt; then exit 1; fi\nbalsa get hello\n",
	} {
		if !strings.Contains(commands, command) {
			t.Errorf("production.md does not run %s", command)
		}
		commands = strings.Replace(commands, command, before+command, 1)
	}
	return commands
}

// On the machines, this program replaces systemctl.
func init() {
	if filepath.Base(os.Args[0]) != "systemctl" {
		return
	}
	if err := systemctl(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "systemctl:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// systemctl does what systemd would do with the units in docs/deploy, except for timers and for the
// protection of the system. It ignores other units.
func systemctl(args []string) error {
	verb, name := args[0], args[len(args)-1]
	if verb == "enable" && args[1] == "--now" {
		verb = "start"
	}
	text, err := os.ReadFile("/etc/systemd/system/" + name + ".service")
	if errors.Is(err, os.ErrNotExist) || verb == "enable" {
		return nil
	}
	u := unit{name: name, settings: map[string][]string{}}
	for _, line := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(string(text), -1) {
		u.settings[line[1]] = append(u.settings[line[1]], strings.NewReplacer("%%", "%", "$$", "$").Replace(line[2]))
	}
	switch verb {
	case "start":
		return u.start()
	case "stop":
		return errors.Join(u.signal(syscall.SIGTERM), u.waitForEnd())
	case "restart":
		return errors.Join(u.signal(syscall.SIGTERM), u.waitForEnd(), u.start())
	case "reload":
		return u.signal(syscall.SIGHUP)
	case "show": // only the property MainPID
		pid, err := u.process()
		fmt.Println(pid)
		return err
	}
	return fmt.Errorf("this test does not support systemctl %s", verb)
}

type unit struct {
	name     string
	settings map[string][]string
}

func (u unit) first(setting string) string {
	if values := u.settings[setting]; len(values) > 0 {
		return values[0]
	}
	return ""
}

func (u unit) start() error {
	for _, command := range u.settings["ExecStart"] {
		cmd := exec.Command("/bin/sh", "-c", "exec "+command)
		owner, err := user.Lookup(u.first("User"))
		if err != nil {
			return err
		}
		uid, _ := strconv.Atoi(owner.Uid)
		gid, _ := strconv.Atoi(owner.Gid)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, Setsid: true}
		cmd.Dir = filepath.Join("/var/lib", u.first("StateDirectory"))
		if err := errors.Join(os.MkdirAll(cmd.Dir, 0o700), os.Chown(cmd.Dir, uid, gid)); err != nil {
			return err
		}
		if file := u.first("EnvironmentFile"); file != "" {
			variables, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			cmd.Env = append(os.Environ(), strings.Fields(string(variables))...)
		}
		if u.first("Type") == "notify" {
			err = u.startDaemon(cmd)
		} else {
			var out []byte
			if out, err = cmd.CombinedOutput(); err != nil {
				err = fmt.Errorf("%s: %w: %s", command, err, out)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startDaemon starts a process and waits until it reports its start.
func (u unit) startDaemon(cmd *exec.Cmd) error {
	socket := filepath.Join("/etc", u.name+".notify")
	_ = os.Remove(socket) // of the last start
	listener, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer listener.Close()
	log, err := os.Create(filepath.Join("/etc", u.name+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "NOTIFY_SOCKET="+socket), log, log
	if err := errors.Join(os.Chmod(socket, 0o777), cmd.Start()); err != nil {
		return err
	}
	if err := os.WriteFile(u.pidFile(), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600); err != nil {
		return err
	}
	go func() {
		_ = cmd.Wait()
		_ = listener.Close()
	}()
	for message := make([]byte, 4096); ; {
		n, err := listener.Read(message)
		if err != nil {
			text, _ := os.ReadFile(log.Name())
			return fmt.Errorf("%s has not started: %s", u.name, text)
		}
		if bytes.HasPrefix(message[:n], []byte("READY=1\n")) {
			return nil
		}
	}
}

func (u unit) pidFile() string { return filepath.Join("/etc", u.name+".pid") }

func (u unit) process() (pid int, err error) {
	text, err := os.ReadFile(u.pidFile())
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(text))
}

func (u unit) signal(s syscall.Signal) error {
	pid, err := u.process()
	if err != nil {
		return err
	}
	return syscall.Kill(pid, s)
}

func (u unit) waitForEnd() error {
	pid, err := u.process()
	if err != nil {
		return err
	}
	return exec.Command("tail", "--pid", strconv.Itoa(pid), "--sleep-interval=0.1", "--follow", "/dev/null").Run()
}
