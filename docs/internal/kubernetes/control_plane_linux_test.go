package kubernetes_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	certmanager "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/cert-manager/cert-manager/pkg/util/pki"
)

// The servers listen on the loopback interface of the test's own network namespace.
const (
	etcdURL      = "http://127.0.0.1:2379"
	apiServerURL = "https://127.0.0.1:6443"
)

// controlPlane is a real etcd, API server and controller manager.
type controlPlane struct {
	*cluster
	kubeconfig, token string
	client            *http.Client
}

func startControlPlane(c *cluster) *controlPlane {
	t := c.t
	k := &controlPlane{cluster: c, kubeconfig: c.dir + "/kubeconfig", token: rand.Text(),
		client: &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}}
	key, err := pki.GenerateRSAPrivateKey(2048)
	check(t, err)
	encoded, err := pki.EncodePrivateKey(key, certmanager.PKCS1)
	check(t, err, os.WriteFile(c.dir+"/accounts.key", encoded, 0o600),
		os.WriteFile(c.dir+"/users.csv", []byte(k.token+",admin,admin,system:masters\n"), 0o600),
		os.WriteFile(k.kubeconfig, fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
			"clusters": [{"name": "test", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}],
			"users": [{"name": "test", "user": {"token": %q}}],
			"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, apiServerURL, k.token), 0o600))

	k.startServer("etcd", "--data-dir=etcd", "--unsafe-no-fsync", "--listen-client-urls="+etcdURL, "--advertise-client-urls="+etcdURL,
		"--listen-peer-urls=http://127.0.0.1:2380")
	k.startServer("kube-apiserver", "--etcd-servers="+etcdURL, "--bind-address=127.0.0.1", "--secure-port=6443", "--cert-dir=api-server",
		"--advertise-address=10.0.0.254", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
		"--token-auth-file=users.csv", "--authorization-mode=RBAC", "--service-account-issuer="+apiServerURL,
		"--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key")
	for deadline := time.Now().Add(5 * time.Minute); k.request(http.MethodGet, "/readyz", "", nil) != nil; time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			t.Fatal("the API server is not ready")
		}
	}
	// Without the feature gate, the controller of StatefulSets is that of the versions before 1.37.
	k.startServer("kube-controller-manager", "--kubeconfig="+k.kubeconfig, "--secure-port=0", "--leader-elect=false",
		"--feature-gates=MaxUnavailableStatefulSet=false",
		"--controllers=statefulset,disruption,job,serviceaccount,pvc-protection,podgc,garbagecollector,taint-eviction-controller")
	return k
}

func (k *controlPlane) startServer(program string, args ...string) {
	var log bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = k.dir, &log, &log
	cmd.Env = []string{"KUBECONFIG=" + k.kubeconfig}
	check(k.t, cmd.Start())
	k.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
		if k.t.Failed() {
			k.t.Logf("the end of the log of %s:\n%s", program, log.Bytes()[max(0, log.Len()-2000):])
		}
	})
}

// request sends JSON to the API server, and decodes the response into result, unless that is nil.
func (k *controlPlane) request(method, path, body string, result any) error {
	request, err := http.NewRequest(method, apiServerURL+path, strings.NewReader(body))
	check(k.t, err)
	request.Header.Set("Authorization", "Bearer "+k.token)
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := k.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s", method, path, text)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}

// newWorkplace creates the directory of the operator, and returns a function that runs scripts in it.
// There is no kubelet that kubectl exec could reach, so it runs the script with the name of the pod.
func (k *controlPlane) newWorkplace() (dir string, command func(script string) *exec.Cmd) {
	t, dir, bin := k.t, k.dir+"/operator", k.dir+"/bin"
	kubectl, err := exec.LookPath("kubectl")
	check(t, err)
	docs, err := filepath.Abs("../..")
	check(t, err, os.Mkdir(dir, 0o755), os.Symlink(docs, dir+"/docs"), os.Mkdir(bin, 0o755), os.Symlink(os.Getenv(programVariable), bin+"/balsa"),
		os.WriteFile(bin+"/kubectl", fmt.Appendf(nil, `#!/bin/sh
			[ "$1" = exec ] || exec %q --kubeconfig %q "$@"
			shift
			if [ "$1" = -i ]; then shift; else exec </dev/null; fi
			pod=$1; shift 2
			cat | %q/"$pod" "$@"`, kubectl, k.kubeconfig, k.execDir()), 0o755))
	return dir, func(script string) *exec.Cmd {
		cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + dir, "KUBECONFIG=" + k.kubeconfig, "IMAGE=registry.example/balsa:1"}
		return cmd
	}
}
