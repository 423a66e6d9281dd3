package kubernetes_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

const (
	namespace = "balsa"
	// programVariable contains the path of balsa once the test runs in its own namespaces.
	programVariable = "KUBERNETES_TEST_PROGRAM"
	ninetyDays      = 90 * 24 * time.Hour
)

// cluster takes the place of Kubernetes. Each pod has a network namespace and a root directory.
type cluster struct {
	t        *testing.T
	dir      string
	set      *apps.StatefulSet
	services []*core.Service
	ca       *authority
	secret   map[string][]byte
	running  map[string]*pod   // of the StatefulSet
	bound    map[string]string // the volume of each claim, if it has another name
	networks int
}

// isolated runs the test again in namespaces of its own, and returns true there. All its processes end with it.
func isolated(t *testing.T) bool {
	if os.Getenv(programVariable) != "" {
		return true
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("needs ip, to start pods")
	}
	if os.Getuid() != 0 {
		t.Skip("needs root, to start pods")
	}
	program := filepath.Join(t.TempDir(), "balsa")
	run(t, "go", "build", "-C", "../../..", "-buildvcs=false", "-o", program, "./cmd/balsa")
	t.Setenv(programVariable, program)
	cmd := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		os.Args[0], "-test.v", "-test.timeout=25m", "-test.run=^"+t.Name()+"$")
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	check(t, cmd.Run())
	return false
}

func run(t *testing.T, words ...string) string {
	t.Helper()
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", words, err, out)
	}
	return string(out)
}

func newCluster(t *testing.T) *cluster {
	syscall.Umask(0o022)
	run(t, "sh", "-ec", `mount -t tmpfs tmpfs /run; ip link set lo up
		ip link add pods type bridge; ip address add 10.0.0.254/24 dev pods; ip link set pods up`)
	c := &cluster{t: t, dir: t.TempDir(), set: all[*apps.StatefulSet](t)[0], services: all[*core.Service](t),
		ca: newAuthority(t), running: map[string]*pod{}, bound: map[string]string{}}
	c.publishNames()
	return c
}

// publishNames writes the hosts file that all pods share in place of DNS. A service with a cluster IP
// resolves to all pods.
func (c *cluster) publishNames() {
	hosts := "127.0.0.1 localhost\n"
	for _, service := range c.services {
		name, headless := service.Name+"."+namespace+".svc", service.Spec.ClusterIP == core.ClusterIPNone
		for _, p := range c.running {
			if !headless {
				hosts += fmt.Sprintln(p.ip, name)
			} else if service.Spec.PublishNotReadyAddresses && service.Name == c.set.Spec.ServiceName {
				hosts += fmt.Sprintln(p.ip, name, p.name+"."+name)
			}
		}
	}
	check(c.t, os.WriteFile(filepath.Join(c.dir, "hosts"), []byte(hosts), 0o644))
}

type pod struct {
	*cluster
	spec                    core.PodSpec
	container               core.Container
	name, ip, network, root string
	process                 *exec.Cmd
	exited                  chan struct{} // closed when the process has ended
}

// newPod prepares a pod with the address 10.0.0.host, and runs its init containers.
func (c *cluster) newPod(name string, host int, spec core.PodSpec) *pod {
	c.networks++
	p := &pod{cluster: c, spec: spec, name: name, ip: fmt.Sprint("10.0.0.", host), network: fmt.Sprint("pod", c.networks)}
	run(c.t, "sh", "-ec", `ip netns add $1; ip link add $1 type veth peer eth0 netns $1; ip link set $1 master pods up
		ip -n $1 link set eth0 address $3 up; ip -n $1 address add $2/24 dev eth0; ip -n $1 link set lo up`,
		"sh", p.network, p.ip, fmt.Sprintf("02:00:00:00:00:%02x", host)) // so that no ARP cache is outdated
	for _, container := range spec.InitContainers {
		p.createContainer(container)
		if out, err := p.command(p.entrypoint()...).CombinedOutput(); err != nil {
			c.t.Fatalf("%s: %s: %v\n%s", name, container.Name, err, out)
		}
	}
	p.createContainer(spec.Containers[0])
	return p
}

// createContainer creates a root directory with the files of the image, which only root may change.
func (p *pod) createContainer(container core.Container) {
	p.container, p.root = container, filepath.Join(p.dir, p.network+"-"+container.Name)
	check(p.t, os.MkdirAll(p.root+"/etc", 0o755), os.Link(p.dir+"/hosts", p.root+"/etc/hosts"))
	if strings.Contains(container.Image, "busybox") {
		run(p.t, "sh", "-ec", `mkdir "$0"; cp "$(command -v busybox)" "$0"; "$0/busybox" --install "$0"`, p.root+"/bin")
	} else {
		program := os.Getenv(programVariable)
		check(p.t, os.Link(program, p.root+"/balsa"))
		libraries, _ := exec.Command("ldd", program).Output() // it fails for a static program
		for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
			run(p.t, "cp", "--parents", library, p.root)
		}
	}
	p.mountVolumes(ninetyDays)
}

// entrypoint returns the command line of the container.
func (p *pod) entrypoint() []string {
	if len(p.container.Command) > 0 {
		return slices.Concat(p.container.Command, p.container.Args)
	}
	return append([]string{"/balsa"}, p.container.Args...)
}

// command runs a program as the container would.
func (p *pod) command(args ...string) *exec.Cmd {
	fields := map[string]string{"metadata.name": p.name, "metadata.namespace": namespace, "status.podIP": p.ip}
	security := p.spec.SecurityContext
	cmd := exec.Command("ip", "netns", "exec", p.network, "chroot", fmt.Sprint("--groups=", *security.FSGroup),
		fmt.Sprintf("--userspec=%d:%d", *security.RunAsUser, *security.RunAsGroup), p.root)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GODEBUG=netdns=go"}
	var variables []string
	for _, v := range p.container.Env {
		if v.ValueFrom != nil {
			v.Value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		cmd.Env, variables = append(cmd.Env, v.Name+"="+v.Value), append(variables, "$("+v.Name+")", v.Value)
	}
	for _, arg := range args {
		cmd.Args = append(cmd.Args, strings.NewReplacer(variables...).Replace(arg))
	}
	return cmd
}

// exec is kubectl exec with /balsa. The command must succeed.
func (p *pod) exec(args ...string) string {
	p.t.Helper()
	out, err := p.command(append([]string{"/balsa"}, args...)...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: balsa %s: %v\n%s", p.name, args, err, out)
	}
	return string(out)
}

// start starts a pod of the StatefulSet. It gets the volume of an earlier one with its name.
func (c *cluster) start(ordinal, host int) *pod {
	p := c.newPod(fmt.Sprint(c.set.Name, "-", ordinal), host, c.set.Spec.Template.Spec)
	p.startContainer()
	c.running[p.name] = p
	c.publishNames()
	return p
}

// startContainer starts the container, for the first time or again.
func (p *pod) startContainer() {
	log, err := os.OpenFile(filepath.Join(p.dir, p.network+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	check(p.t, err)
	defer log.Close()
	first := p.process == nil
	process, exited := p.command(p.entrypoint()...), make(chan struct{})
	process.Stdout, process.Stderr = log, log
	check(p.t, process.Start())
	p.process, p.exited = process, exited
	go func() {
		_ = process.Wait() // ProcessState has the result
		close(exited)
	}()
	p.t.Cleanup(func() {
		_ = process.Process.Kill() // it may have ended
		<-exited
		if first && p.t.Failed() {
			p.t.Logf("%s at %s:\n%s", p.name, p.ip, p.log())
		}
	})
}

func (p *pod) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

func (p *pod) log() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, p.network+".log"))
	return string(text)
}

// delete ends the pod with a signal, and frees its address.
func (p *pod) delete(signal syscall.Signal) {
	_ = p.process.Process.Signal(signal) // a node that was removed ends by itself
	<-p.exited
	run(p.t, "ip", "link", "delete", p.network)
	if p.running[p.name] == p {
		delete(p.running, p.name)
	}
	p.publishNames()
}

// probe reports whether a probe succeeds, and when the certificate expires. The kubelet does not verify it.
func (p *pod) probe(probe *core.Probe) (expires time.Time, ok bool) {
	get := probe.HTTPGet
	port := p.container.Ports[slices.IndexFunc(p.container.Ports, func(port core.ContainerPort) bool { return port.Name == get.Port.StrVal })]
	client := http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	response, err := client.Get(fmt.Sprintf("%s://%s:%d%s", get.Scheme, p.ip, port.ContainerPort, get.Path))
	if err != nil {
		return time.Time{}, false
	}
	defer response.Body.Close()
	return response.TLS.PeerCertificates[0].NotAfter, response.StatusCode == http.StatusOK
}

func (p *pod) passes(probe *core.Probe) bool {
	_, ok := p.probe(probe)
	return ok
}

func (p *pod) await(what string, done func() bool) {
	p.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			p.t.Fatalf("%s: not after two minutes: %s", p.name, what)
		}
	}
}

func (p *pod) awaitLog(text string, times int) {
	p.t.Helper()
	p.await("it logs "+text, func() bool { return strings.Count(p.log(), text) >= times })
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	for _, p := range c.running {
		p.await("it is ready", func() bool { return p.passes(p.container.ReadinessProbe) })
	}
}

// wantAliveButNotReady checks that Kubernetes would neither kill the pod nor send it requests.
func (p *pod) wantAliveButNotReady() {
	p.t.Helper()
	p.await("it is alive", func() bool { return p.passes(p.container.StartupProbe) && p.passes(p.container.LivenessProbe) })
	if p.passes(p.container.ReadinessProbe) {
		p.t.Fatalf("%s is ready", p.name)
	}
}
