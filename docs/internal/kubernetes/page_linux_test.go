package kubernetes_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// operator follows docs/run/kubernetes.md.
type operator struct {
	*machines
	workplace string
	command   func(script string) *exec.Cmd
	// clientToken may read and write.
	clientToken string
}

// TestPageWithControlPlane runs the commands of the page with the real programs of Kubernetes.
func TestPageWithControlPlane(t *testing.T) {
	for _, program := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "busybox"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("this test needs %s: run it with .ci/run night kubernetes", program)
		}
	}
	if !isolated(t) {
		return
	}
	o := &operator{machines: newMachines(startControlPlane(newCluster(t)))}
	o.workplace, o.command = o.newWorkplace()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"install", o.install},
		{"use all names, and scrape the metrics", o.useNames},
		{"a RollingUpdate deletes a second pod, and the manifest replaces it", o.leaveRollingUpdate},
		{"update", o.update},
		{"a frozen machine wakes up", o.wakeMachine},
		{"repair a node with the shell", o.repair},
		{"back up", o.backUp},
		{"back up to a full volume", o.backUpToFullVolume},
		{"recover, and the lost machines return", o.recover},
		{"restore", o.restore},
		{"delete the manifest", o.deleteManifest},
	} {
		t.Log(time.Now().Format(time.TimeOnly), step.name)
		step.run()
	}
}

// block returns the first code block after a heading of the page.
func (o *operator) block(heading string) string {
	page, err := os.ReadFile("../../run/kubernetes.md")
	check(o.t, err)
	found := regexp.MustCompile("(?s)# " + heading + "\n.*?```\\w+\n(.*?)```").FindSubmatch(page)
	if found == nil {
		o.t.Fatalf("the page has no code under %q", heading)
	}
	return string(found[1])
}

// try runs a script while the machines work.
func (o *operator) try(script string) (out string, err error) {
	o.t.Helper()
	var output bytes.Buffer
	cmd := o.command(script)
	cmd.Stdout, cmd.Stderr = &output, &output
	check(o.t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	o.await(script, func() bool { return len(ended) > 0 })
	err = <-ended
	return output.String(), err
}

func (o *operator) run(script string) string {
	o.t.Helper()
	out, err := o.try(script)
	if err != nil || strings.Contains(out, "violate PodSecurity") {
		o.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return out
}

func (o *operator) awaitAvailable() {
	o.t.Helper()
	o.await("three pods are ready", func() bool { o.step(); return len(o.endpoints) == 3 })
	o.run("kubectl wait statefulset balsa --for 'jsonpath={.status.availableReplicas}=3' --timeout 5m")
}

// wantOneCluster checks that all pods have the value, and that only one of them can create a key.
func (o *operator) wantOneCluster(value string) {
	o.t.Helper()
	o.awaitAvailable()
	key := fmt.Sprint("lock", rand.Int())
	for i := range 3 {
		if got := o.run(fmt.Sprintf("kubectl exec balsa-%d -- /balsa get hello --timeout 1m", i)); strings.TrimSpace(got) != value {
			o.t.Fatalf("balsa-%d has %q, want %q", i, got, value)
		}
		out, err := o.try(fmt.Sprintf("kubectl exec balsa-%d -- /balsa put %s x --if-revision 0 --retry --timeout 1m", i, key))
		if exit, _ := err.(*exec.ExitError); i == 0 && err != nil || i > 0 && (exit == nil || exit.ExitCode() != 4) {
			o.t.Fatalf("creating a key on balsa-%d: %v: %s", i, err, out)
		}
	}
}

func (o *operator) install() {
	// The API server checks the objects of cert-manager against its real definitions.
	o.run(fmt.Sprintf(`cd %q/deploy/crds
		kubectl create -f cert-manager.io_issuers.yaml -f cert-manager.io_certificates.yaml
		kubectl wait crd --all --for condition=Established --timeout 2m`,
		strings.TrimSpace(run(o.t, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager"))))
	out := o.run(o.block("Install"))
	_, out, _ = strings.Cut(out, "modified.\n") // by kubectl config
	o.clientToken = regexp.MustCompile(`(?m)^\S{20,}$`).FindString(out)
	if out, err := o.try("kubectl run unrestricted --image none"); err == nil || !strings.Contains(out, "violates PodSecurity") {
		o.t.Fatalf("Pod Security is not enforced: %s", out)
	}
	o.run(o.block("Create the cluster"))
	o.run("kubectl exec balsa-0 -- /balsa put hello world --retry --timeout 1m")
}

// send makes a request on a new connection to the pod with the address ip, whatever the host of the URL.
func (o *operator) send(ip, method, url string) error {
	roots := x509.NewCertPool()
	roots.AddCert(o.ca.certificate)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(ip, port))
		}}}
	request, err := http.NewRequest(method, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+o.clientToken)
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s %s at %s: %s", method, url, ip, body)
	}
	return err
}

func (o *operator) useNames() {
	hosts := []string{"localhost", "127.0.0.1", "[::1]"} // with kubectl port-forward
	for _, name := range []string{"balsa-api", "balsa", "balsa-1.balsa"} {
		hosts = append(hosts, name, name+".balsa", name+".balsa.svc", name+".balsa.svc.cluster.local")
	}
	for _, host := range hosts {
		check(o.t, o.send(o.running["balsa-1"].ip, http.MethodGet, "https://"+host+":8080/api/kv/hello"))
	}
	var prometheus []struct{ Targets []string }
	check(o.t, yaml.Unmarshal([]byte(o.block("Monitoring")), &prometheus))
	for i := range 3 {
		check(o.t, o.send(o.running[fmt.Sprint("balsa-", i)].ip, http.MethodGet, "https://"+prometheus[0].Targets[i]+"/metrics"))
	}
}

func (o *operator) terminating(name string) bool {
	return slices.ContainsFunc(o.listPods(), func(p core.Pod) bool { return p.Name == name && p.DeletionTimestamp != nil })
}

// leaveRollingUpdate shows why the manifest has OnDelete, and that an installation without it can follow.
func (o *operator) leaveRollingUpdate() {
	o.awaitAvailable()
	o.switchOff("balsa-0")
	o.run(`kubectl wait statefulset balsa --for 'jsonpath={.status.readyReplicas}=2' --timeout 5m
		sed '/updateStrategy:/,+2d; s/balsa:1/balsa:2/' balsa.yml | kubectl apply -f -`)
	o.await("the controller deletes balsa-2", func() bool { return o.terminating("balsa-2") })
	o.run("kubectl apply -f balsa.yml")
	delete(o.down, "balsa-0")
	o.await("balsa-2 is replaced", func() bool { return !o.terminating("balsa-2") })
	o.wantOneCluster("world")
}

func (o *operator) update() {
	o.run("sed -i s/balsa:1/balsa:2/ balsa.yml")
	o.switchOff("balsa-0")
	out, err := o.try("export WAIT=15s\n" + o.block("Updates"))
	if err == nil || strings.Contains(out, "replacing") || o.terminating("balsa-1") || o.terminating("balsa-2") {
		o.t.Fatalf("an update while a pod is down: %v\n%s", err, out)
	}
	delete(o.down, "balsa-0")
	o.awaitAvailable()

	ctx, stop := context.WithCancel(o.t.Context())
	defer stop()
	sent, failures := 0, make(chan []error)
	go func() {
		var errs []error
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			o.mu.Lock()
			endpoints := o.endpoints
			o.mu.Unlock()
			if len(endpoints) == 0 {
				errs = append(errs, fmt.Errorf("no pod is ready at %v", time.Now()))
			} else if err := o.send(endpoints[sent%len(endpoints)], http.MethodPut, "https://balsa-api:8080/api/kv/load"); err != nil {
				errs = append(errs, err)
			}
			sent++
		}
		failures <- errs
	}()
	o.run(o.block("Updates"))
	stop()
	errs := <-failures
	o.t.Logf("%d of %d writes have failed", len(errs), sent)
	check(o.t, errs...)
	for _, p := range o.listPods() {
		if image := p.Spec.Containers[0].Image; !strings.HasSuffix(image, ":2") {
			o.t.Fatalf("%s has the image %s", p.Name, image)
		}
	}
}

// wakeMachine lets the old node keep a copy of the volume, which is the worst case.
func (o *operator) wakeMachine() {
	old, disk := o.running["balsa-1"], o.disk(o.bound["data-balsa-1"])
	check(o.t, old.process.Process.Signal(syscall.SIGSTOP), os.Rename(disk, disk+".old"))
	run(o.t, "cp", "-a", disk+".old", disk)
	o.run("kubectl delete pod balsa-1 --force")
	o.await("the successor starts", func() bool { return o.running["balsa-1"] != old })
	o.wantOneCluster("world")
	successor := o.running["balsa-1"]
	check(o.t, old.process.Process.Signal(syscall.SIGCONT))
	o.await("one of them stops", func() bool { return old.hasExited() || strings.Contains(successor.log(), "must not run") })
	if !strings.Contains(old.log(), "must not run") {
		o.t.Fatal("the successor has stopped")
	}
	o.wantOneCluster("world")
}

func (o *operator) repair() {
	o.run(o.block("Repairs"))
	o.await("the empty node starts", func() bool {
		p := o.running["balsa-0"]
		return p != nil && strings.Contains(p.log(), "remove node 1 from the cluster")
	})
	_, err := os.Stat(o.disk(o.bound["data-balsa-0"]) + "/diverged/log")
	check(o.t, err)
	o.run(o.block("A lost volume"))
	o.wantOneCluster("world")
}

// backUp makes a backup that is too long for balsa restore to keep it in memory.
func (o *operator) backUp() {
	o.run("kubectl exec balsa-0 -- /balsa backup - --timeout 1m >expired.backup")
	o.run(`for i in $(seq 40); do head -c 1000000 /dev/urandom | kubectl exec -i balsa-0 -- /balsa put large/$i - --retry --timeout 1m; done`)
	expired, longAgo := o.disk(o.bound["balsa-backups"])+"/expired.backup", time.Now().AddDate(0, 0, -31)
	check(o.t, os.MkdirAll(o.disk(o.bound["balsa-backups"]), 0o755), os.Rename(o.workplace+"/expired.backup", expired),
		os.Chtimes(expired, longAgo, longAgo))
	if out := o.run(o.block("Backups")); strings.Contains(out, "expired") {
		o.t.Fatalf("an old backup remains: %s", out)
	}
	if info, err := os.Stat(o.workplace + "/latest.backup"); err != nil || info.Size() <= 32<<20 {
		o.t.Fatalf("the backup: %v, %v", info, err)
	}
}

// backUpToFullVolume gives the job a volume that holds three recent backups, and has no room for a fourth.
// The new one becomes latest.backup, which is restored later.
func (o *operator) backUpToFullVolume() {
	old, err := os.ReadFile(o.workplace + "/latest.backup")
	disk := o.disk(o.bound["balsa-backups"])
	check(o.t, err, syscall.Mount("backups", disk, "tmpfs", 0, fmt.Sprint("size=", len(old)*7/2)))
	o.t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	for day := 1; day <= 3; day++ {
		path, written := fmt.Sprintf("%s/day%d.backup", disk, day), time.Now().AddDate(0, 0, -day)
		check(o.t, os.WriteFile(path, old, 0o644), os.Chtimes(path, written, written))
	}
	o.run("kubectl delete job first --cascade=foreground\n" + o.block("Backups"))
	files := run(o.t, "ls", "-A", disk)
	if !regexp.MustCompile(`^day1\.backup\nday2\.backup\nfirst-\w+\.backup\nlost\+found\n$`).MatchString(files) {
		o.t.Fatalf("want the new backup in place of the oldest, but the volume has:\n%s", files)
	}
	o.run(fmt.Sprintf("cmp latest.backup %q/first-*.backup", disk))
}

func (o *operator) recover() {
	o.run("kubectl exec balsa-2 -- /balsa put hello later --retry --timeout 1m") // which the backup lacks
	o.wantOneCluster("later")
	for i := range 2 {
		o.switchOff(fmt.Sprint("balsa-", i))
		o.run(fmt.Sprintf("MACHINE=machine-%d\n%s", i, o.block("A lost machine")))
	}
	o.run(o.block("Stop the old cluster"))
	o.run("kubectl taint node machine-0 machine-1 node.kubernetes.io/out-of-service-")
	clear(o.down)
	o.run(o.block("Option 1: recover from a survivor"))
	o.startNewCluster()
	o.wantOneCluster("later")
}

func (o *operator) restore() {
	o.run(o.block("Stop the old cluster") + o.block("Option 2: restore a backup"))
	o.startNewCluster()
	o.wantOneCluster("world")
}

// startNewCluster expects that the last command returns only when the pods that join have become voters.
func (o *operator) startNewCluster() {
	if out := o.run(o.block("Start the new cluster")); !strings.Contains(out, "All three voters are up to date") {
		o.t.Fatalf("the new cluster tolerates no failure yet:\n%s", out)
	}
}

func (o *operator) deleteManifest() {
	o.run("kubectl delete -f balsa.yml")
	var claims core.PersistentVolumeClaimList
	check(o.t, o.request(http.MethodGet, namespacePath+"/persistentvolumeclaims", "", &claims))
	if kept := slices.DeleteFunc(claims.Items, func(c core.PersistentVolumeClaim) bool { return c.DeletionTimestamp != nil }); len(kept) != 4 {
		o.t.Fatalf("%d claims remain, want those of three nodes and of the backups", len(kept))
	}
}
