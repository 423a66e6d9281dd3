package testcluster_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/testcluster"
)

// The test binary also acts as the programs under test, so that these tests build nothing.
const role = "TESTCLUSTER_ROLE"

func TestMain(m *testing.M) {
	switch os.Getenv(role) {
	case "echo":
		fmt.Println(strings.Join(os.Args, " "))
	case "sleep":
		fmt.Println("sleeping")
		time.Sleep(2 * time.Minute)
	default:
		os.Exit(m.Run())
	}
}

func self(t *testing.T, as string, args ...string) *exec.Cmd {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path, args...)
	cmd.Env = append(os.Environ(), role+"="+as)
	return cmd
}

func TestProcessEndsWithItsTest(t *testing.T) {
	var p *testcluster.Process
	t.Run("owner", func(t *testing.T) { p = testcluster.Start(t, self(t, "sleep")) })
	select {
	case <-p.Exited():
	default:
		t.Error("the process still runs")
	}
}

func TestProcessEndsWithKilledTestProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux kills a process with its parent")
	}
	if os.Getenv(role) == "parent" {
		child := self(t, "sleep")
		child.Stdout = os.Stdout
		testcluster.Start(t, child).Wait()
		return
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	cmd := self(t, "parent", "-test.run=^"+t.Name()+"$")
	cmd.Stdout = writer
	parent := testcluster.Start(t, cmd)
	writer.Close()
	_ = reader.SetDeadline(time.Now().Add(time.Minute))
	if line, err := bufio.NewReader(reader).ReadString('\n'); line != "sleeping\n" {
		t.Fatalf("the child prints %q, %v", line, err)
	}
	parent.Kill()
	if _, err := io.ReadAll(reader); err != nil {
		t.Errorf("the child keeps its stdout open: %v", err)
	}
}

func TestNodeRestartsWithAnotherProgram(t *testing.T) {
	t.Setenv(role, "echo")
	n := testcluster.New(t, 1, "--flag")[0]
	first := self(t, "echo").Path
	second := strings.Replace(first, string(os.PathSeparator), "/./", 1)
	var want string
	for _, n.Program = range []string{first, second} {
		n.Start()
		if code := n.Wait(); code != 0 || n.Running() {
			t.Errorf("exit code %d, running: %v", code, n.Running())
		}
		want += fmt.Sprintf("%s serve --id 1 --data-dir %s --api-addr %s --rpc-addr %s --gossip-addr %s --flag\n", n.Program, n.Dir, n.API, n.RPC, n.Gossip)
	}
	if got := n.Output().String(); got != want {
		t.Errorf("the node has printed\n%swant\n%s", got, want)
	}
}

func TestFreeAddressesDiffer(t *testing.T) {
	var hosts, ports []string
	for range 3 {
		for _, address := range testcluster.FreeAddresses(t, 4) {
			l, err := net.Listen("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			l.Close()
			host, port, _ := net.SplitHostPort(address)
			if slices.Contains(ports, port) {
				t.Errorf("port %s was returned twice", port)
			}
			hosts, ports = append(hosts, host), append(ports, port)
		}
	}
	if hosts = slices.Compact(hosts); runtime.GOOS == "linux" && len(hosts) != 3 {
		t.Errorf("three calls have returned the hosts %v", hosts)
	}
}
