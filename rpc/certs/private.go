package certs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"balsa/raft/platform"
)

// CheckPrivate rejects a file with a secret that other users can read or change. Its group may read
// it: Kubernetes and systemd pass files to a service in this way. A file in a volume of Kubernetes
// may have any mode: its default is 0644, but only the containers that mount the volume see it. For
// the same reason, anyone may read a secret of Docker, whose default is 0444.
func CheckPrivate(path string) error {
	info, err := os.Stat(path)
	if err != nil || !platform.HasFileModes || info.Mode().Perm()&0o027 == 0 || isInPodVolume(path) {
		return err
	}
	remedy := "run chmod 600 " + platform.ShellWord(path)
	if isOnReadOnlyMount(path) {
		if info.Mode().Perm()&0o022 == 0 && isDockerSecret(path) {
			return nil
		}
		remedy = "it is mounted read-only, so run chmod 600 on the original file; in Docker, you can also make it a secret with mode 0444 in " + dockerSecrets
	}
	return fmt.Errorf("other users can read or change %s: %s%s", path, remedy, inPod("; in a pod, mount its volume without subPath"))
}

// CheckProtected is like [CheckPrivate], for a file without secrets: other users may read it.
func CheckProtected(file *os.File) error {
	info, err := file.Stat()
	if err != nil || !platform.HasFileModes || info.Mode().Perm()&0o022 == 0 || isInPodVolume(file.Name()) {
		return err
	}
	remedy := "run chmod 600 " + platform.ShellWord(file.Name())
	if isOnReadOnlyMount(file.Name()) {
		remedy = "it is mounted read-only, so run chmod go-w on the original file"
	}
	return fmt.Errorf("other users can change %s: %s", file.Name(), remedy)
}

// dockerSecrets is where Docker mounts secrets, read-only. Tests change it.
var dockerSecrets = "/run/secrets"

// isDockerSecret goes by the directory. A read-only mount alone would prove nothing: to a service of
// systemd with ProtectSystem, all of /etc is one.
func isDockerSecret(path string) bool {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	return err == nil && strings.HasPrefix(path, dockerSecrets+"/")
}

// isInPodVolume recognizes how Kubernetes writes a Secret: the files are in a directory such as
// ..2026_01_02_03_04_05.678, which is next to the symbolic link ..data.
func isInPodVolume(path string) bool {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if name := filepath.Base(dir); strings.HasPrefix(name, "..") && name != ".." {
			_, err := os.Readlink(filepath.Join(filepath.Dir(dir), "..data"))
			return err == nil
		}
	}
	return false
}

// inPod returns advice that applies only in Kubernetes, and "" elsewhere.
func inPod(advice string) string {
	if os.Getenv("KUBERNETES_SERVICE_HOST") == "" {
		return ""
	}
	return advice
}
