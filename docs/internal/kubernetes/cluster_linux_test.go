package kubernetes_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestLifeOfACluster follows the parts of docs/run/kubernetes.md that need no API server.
func TestLifeOfACluster(t *testing.T) {
	if !isolated(t) {
		return
	}
	c := newCluster(t)
	key := func(letter string) string {
		return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))) + "\n"
	}
	tokens := filepath.Join(c.dir, "tokens")
	check(t, os.WriteFile(tokens, []byte("operator admin certificate\nbackup read certificate\n"), 0o600))
	setSecret := func(keys string) {
		text, err := os.ReadFile(tokens)
		check(t, err)
		c.secret = map[string][]byte{"gossip.key": []byte(keys), "tokens": text}
	}
	setSecret(key("a"))
	var pods [5]*pod
	wantData := func() {
		t.Helper()
		c.awaitReady()
		for _, p := range c.running {
			if value := p.exec("get", "hello", "--timeout=1m"); strings.TrimSpace(value) != "world" {
				t.Fatalf("%s has %q", p.name, value)
			}
		}
	}

	t.Log("first start")
	startWithoutData := func(firstHost int) {
		t.Helper()
		for i := range 3 {
			pods[i] = c.start(i, firstHost+i)
		}
		for _, p := range pods[:3] {
			p.wantAliveButNotReady()
			p.await("it lists three waiting nodes", func() bool {
				return strings.Contains(p.exec("init"), "init 1 2 3")
			})
		}
	}
	startWithoutData(1)
	pods[0].exec("init", "1", "2", "3", "--timeout=2m")
	pods[0].exec("status", "--wait=2m")
	pods[0].exec("put", "hello", "world", "--retry", "--timeout=1m")
	wantData()

	t.Log("new certificates, tokens and gossip keys")
	token, _, _ := strings.Cut(run(t, "sh", "-c", `"$0" token web read --token-file "$1" 2>/dev/null`, os.Getenv(programVariable), tokens), "\n")
	for step, keys := range []string{key("a") + key("b"), key("b") + key("a"), key("b")} {
		setSecret(keys)
		lifetime := time.Duration(step+2) * ninetyDays
		for _, p := range c.running {
			p.mountVolumes(lifetime)
		}
		for _, p := range c.running {
			p.awaitLog(`"read the gossip keys again`, step+1)
			p.await("it presents the new certificate", func() bool {
				expires, _ := p.probe(p.container.LivenessProbe)
				return time.Until(expires) > lifetime-time.Hour
			})
		}
	}
	pods[1].exec("get", "hello", "--token", token, "--timeout=1m")

	t.Log("rolling update")
	for i := 2; i >= 0; i-- {
		pods[i].delete(syscall.SIGTERM)
		pods[i] = c.start(i, 11+i)
		wantData()
	}

	t.Log("all pods fail, and two get each other's address")
	for _, p := range pods[:3] {
		p.delete(syscall.SIGKILL)
	}
	pods[0] = c.start(0, 12)
	pods[0].wantAliveButNotReady()
	pods[1], pods[2] = c.start(1, 11), c.start(2, 23)
	wantData()

	t.Log("all pods start without their volumes")
	for _, p := range pods[:3] {
		p.delete(syscall.SIGKILL)
		check(t, os.Rename(c.disk("data-"+p.name), c.disk("detached-"+p.name)))
	}
	startWithoutData(26)

	t.Log("all pods fail, and get their volumes and new addresses")
	for _, p := range pods[:3] {
		p.delete(syscall.SIGKILL)
		check(t, os.RemoveAll(c.disk("data-"+p.name)), os.Rename(c.disk("detached-"+p.name), c.disk("data-"+p.name)))
	}
	for i := range 3 {
		pods[i] = c.start(i, 31+i)
	}
	wantData()

	t.Log("lost volume")
	pods[0].delete(syscall.SIGKILL)
	check(t, os.RemoveAll(c.disk("data-balsa-0")))
	pods[0] = c.start(0, 41)
	pods[0].awaitLog("remove node 1 from the cluster", 1)
	pods[0].wantAliveButNotReady()
	pods[1].exec("remove", "1", "--timeout=1m")
	pods[1].exec("promote", "1", "--wait=4m")
	wantData()

	t.Log("scaling up")
	pods[3], pods[4] = c.start(3, 44), c.start(4, 45)
	pods[0].exec("promote", "4", "--wait=2m")
	pods[0].exec("promote", "5", "--wait=2m")
	wantData()

	t.Log("scaling down")
	pods[0].exec("remove", "5", "--timeout=1m")
	pods[0].exec("remove", "4", "--timeout=1m")
	pods[3].delete(syscall.SIGTERM)
	pods[4].delete(syscall.SIGTERM)
	pods[0].exec("status", "--wait=2m")
	pods[2].delete(syscall.SIGKILL) // two of five would be no majority
	pods[0].exec("put", "hello", "later", "--retry", "--timeout=1m")
}
