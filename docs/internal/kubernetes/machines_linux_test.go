package kubernetes_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	namespacePath = "/api/v1/namespaces/" + namespace
	// forwardingDelay is how long the service still sends connections to a pod that is being deleted.
	forwardingDelay = 3 * time.Second
)

// machines runs the pods of the API server. It imitates the scheduler, the storage class, the kubelet and
// the forwarding of the service. The pod balsa-1 runs on machine-1, and so on.
type machines struct {
	*controlPlane
	pods map[types.UID]*scheduledPod
	// down contains the names of pods whose machines do not answer.
	down map[string]bool

	mu        sync.Mutex
	endpoints []string // the addresses to which the service sends
}

type scheduledPod struct {
	*pod
	// started is when the container was last started, and deleted when the pod was first seen terminating.
	started, deleted time.Time
	signaled         bool
	status           string // as last reported
}

func newMachines(k *controlPlane) *machines {
	check(k.t, os.Mkdir(k.execDir(), 0o755))
	for i := range 3 {
		check(k.t, k.request(http.MethodPost, "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": "machine-%d"}}`, i), nil))
	}
	return &machines{controlPlane: k, pods: map[types.UID]*scheduledPod{}, down: map[string]bool{}}
}

func (k *controlPlane) execDir() string { return k.dir + "/exec" }

// await runs the machines until done. They do nothing at other times.
func (m *machines) await(what string, done func() bool) {
	m.t.Helper()
	for deadline := time.Now().Add(6 * time.Minute); !done(); time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			m.t.Fatalf("not after six minutes: %s", what)
		}
		m.step()
	}
}

func (m *machines) listPods() []core.Pod {
	var list core.PodList
	check(m.t, m.request(http.MethodGet, namespacePath+"/pods", "", &list))
	return list.Items
}

// step does what has become due. It ignores the errors of changes, because the next step repeats them.
func (m *machines) step() {
	objects := m.listPods()
	m.provideVolumes()
	var endpoints []string
	for _, object := range objects {
		path, p := namespacePath+"/pods/"+object.Name, m.pods[object.UID]
		switch {
		case m.down[object.Name]:
		case object.Spec.NodeName == "":
			machine := "machine-0"
			if isNode(object) {
				machine = "machine" + strings.TrimPrefix(object.Name, m.set.Name)
			}
			_ = m.request(http.MethodPost, path+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, object.Name, machine), nil)
		case p == nil && object.DeletionTimestamp == nil:
			m.startPod(object)
		case object.DeletionTimestamp != nil && (p == nil || p.hasExited()):
			if p != nil {
				p.delete(syscall.SIGKILL)
				delete(m.pods, object.UID)
			}
			_ = m.request(http.MethodDelete, path, fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, object.UID), nil)
		default:
			if m.runPod(object, p) && isNode(object) && (p.deleted.IsZero() || time.Since(p.deleted) < forwardingDelay) {
				endpoints = append(endpoints, p.ip)
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.endpoints = endpoints
}

func isNode(object core.Pod) bool { return object.Labels["app.kubernetes.io/name"] == "balsa" }

// provideVolumes gives each new claim an empty volume.
func (m *machines) provideVolumes() {
	var claims core.PersistentVolumeClaimList
	check(m.t, m.request(http.MethodGet, namespacePath+"/persistentvolumeclaims", "", &claims))
	for _, claim := range claims.Items {
		name := "pvc-" + string(claim.UID)
		if m.bound[claim.Name] == name {
			continue
		}
		m.bound[claim.Name] = name
		check(m.t, m.request(http.MethodPost, "/api/v1/persistentvolumes", fmt.Sprintf(`{"metadata": {"name": %q}, "spec": {"hostPath": {"path": %q},
			"capacity": {"storage": "50Gi"}, "accessModes": ["ReadWriteOnce"], "persistentVolumeReclaimPolicy": "Delete"}}`, name, m.disk(name)), nil),
			m.request(http.MethodPatch, namespacePath+"/persistentvolumeclaims/"+claim.Name, fmt.Sprintf(`{"spec": {"volumeName": %q}}`, name), nil))
	}
}

func (m *machines) startPod(object core.Pod) {
	var secret core.Secret
	check(m.t, m.request(http.MethodGet, namespacePath+"/secrets/balsa", "", &secret))
	m.secret = secret.Data
	p := m.newPod(object.Name, m.networks+1, object.Spec)
	p.startContainer()
	m.pods[object.UID] = &scheduledPod{pod: p, started: time.Now()}
	if isNode(object) {
		m.running[p.name] = p
		m.publishNames()
	}
	cmd := p.command()
	script := fmt.Sprintf("#!/bin/sh\nexec env -i '%s' '%s' \"$@\"", strings.Join(cmd.Env, "' '"), strings.Join(cmd.Args, "' '"))
	check(m.t, os.WriteFile(filepath.Join(m.execDir(), p.name), []byte(script), 0o755))
}

// runPod stops or restarts the container, and reports the status. It returns whether the pod is ready.
func (m *machines) runPod(object core.Pod, p *scheduledPod) (ready bool) {
	phase := core.PodRunning
	switch {
	case object.DeletionTimestamp != nil:
		m.terminate(object, p)
	case !p.hasExited():
	case object.Spec.RestartPolicy == core.RestartPolicyAlways:
		if time.Since(p.started) > 5*time.Second {
			p.started = time.Now()
			p.startContainer()
		}
	case p.process.ProcessState.Success():
		phase = core.PodSucceeded
	default:
		m.t.Fatalf("%s has failed", p.name)
	}
	ready = !p.hasExited() && (p.container.ReadinessProbe == nil || p.passes(p.container.ReadinessProbe))
	status, condition := fmt.Sprint(phase, ready), core.ConditionFalse
	if ready {
		condition = core.ConditionTrue
	}
	if status != p.status && m.request(http.MethodPatch, namespacePath+"/pods/"+p.name+"/status", fmt.Sprintf(`{"status": {"phase": %q,
		"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`, phase, condition, time.Now().Format(time.RFC3339)), nil) == nil {
		p.status = status
	}
	return ready || !p.deleted.IsZero() // the service has not noticed yet
}

func (m *machines) terminate(object core.Pod, p *scheduledPod) {
	if p.deleted.IsZero() {
		p.deleted = time.Now()
	}
	var sleep time.Duration
	if hooks := p.container.Lifecycle; hooks != nil {
		sleep = time.Duration(hooks.PreStop.Sleep.Seconds) * time.Second
	}
	switch passed := time.Since(p.deleted); {
	case passed > time.Duration(*object.Spec.TerminationGracePeriodSeconds)*time.Second:
		_ = p.process.Process.Kill() // it may have ended
	case passed >= sleep && !p.signaled:
		p.signaled = true
		_ = p.process.Process.Signal(syscall.SIGTERM)
	}
}

// switchOff ends a pod without telling the API server.
func (m *machines) switchOff(name string) {
	m.down[name] = true
	for uid, p := range m.pods {
		if p.name == name {
			p.delete(syscall.SIGKILL)
			delete(m.pods, uid)
		}
	}
	m.reportNotReady(name)
}

// reportNotReady does what the controller of nodes would do after some time.
func (m *machines) reportNotReady(name string) {
	check(m.t, m.request(http.MethodPatch, namespacePath+"/pods/"+name+"/status", `{"status": {"conditions": [{"type": "Ready", "status": "False"}]}}`, nil))
}
