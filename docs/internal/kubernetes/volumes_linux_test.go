package kubernetes_test

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	certmanager "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/cert-manager/cert-manager/pkg/util/pki"
	"github.com/cert-manager/csi-driver/pkg/apis/defaults"
	csi "github.com/cert-manager/csi-driver/pkg/apis/v1alpha1"
	core "k8s.io/api/core/v1"
)

// authority is the CA of the manifest.
type authority struct {
	certificate *x509.Certificate
	pem         []byte
	key         crypto.Signer
}

func newAuthority(t *testing.T) *authority {
	resource := all[*certmanager.Certificate](t)[0]
	key, err := pki.GeneratePrivateKeyForCertificate(resource)
	check(t, err)
	template, err := pki.CertificateTemplateFromCertificate(resource)
	check(t, err)
	ca := &authority{key: key}
	ca.pem, ca.certificate, err = pki.SignCertificate(template, template, key.Public(), key)
	check(t, err)
	return ca
}

// issue returns the files that the csi-driver writes for a pod, with a new key.
func (ca *authority) issue(t *testing.T, attributes map[string]string, pod string, lifetime time.Duration) map[string][]byte {
	list := func(key string) []string {
		variables := map[string]string{"POD_NAME": pod, "POD_NAMESPACE": namespace}
		return strings.FieldsFunc(os.Expand(attributes[key], func(name string) string { return variables[name] }),
			func(r rune) bool { return r == ',' })
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: list(csi.CommonNameKey)[0]}, DNSNames: list(csi.DNSNamesKey),
		NotBefore: time.Now(), NotAfter: time.Now().Add(lifetime),
	}
	for _, text := range list(csi.URISANsKey) {
		uri, err := url.ParseRequestURI(text)
		check(t, err)
		template.URIs = append(template.URIs, uri)
	}
	for _, text := range list(csi.IPSANsKey) {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(text))
	}
	var usages []certmanager.KeyUsage
	for _, usage := range list(csi.KeyUsagesKey) {
		usages = append(usages, certmanager.KeyUsage(usage))
	}
	size, err := strconv.Atoi(attributes[csi.KeySizeKey])
	check(t, err)
	algorithm := certmanager.PrivateKeyAlgorithm(attributes[csi.KeyAlgorithmKey])
	key, err := pki.GeneratePrivateKeyForCertificate(&certmanager.Certificate{Spec: certmanager.CertificateSpec{
		PrivateKey: &certmanager.CertificatePrivateKey{Algorithm: algorithm, Size: size},
	}})
	check(t, err)
	const anyKey = x509.UnknownPublicKeyAlgorithm // it only selects the default usages, and the manifest lists its own
	template.KeyUsage, template.ExtKeyUsage, err = pki.KeyUsagesForPublicKeyAlgorithm(usages, false, anyKey)
	check(t, err)
	certificate, _, err := pki.SignCertificate(template, ca.certificate, key.Public(), ca.key)
	check(t, err)
	encoded, err := pki.EncodePrivateKey(key, certmanager.PrivateKeyEncoding(attributes[csi.KeyEncodingKey]))
	check(t, err)
	return map[string][]byte{attributes[csi.CAFileKey]: ca.pem, attributes[csi.CertFileKey]: certificate, attributes[csi.KeyFileKey]: encoded}
}

// mountVolumes creates the volumes of a pod, or updates them. Certificates are valid for lifetime.
func (p *pod) mountVolumes(lifetime time.Duration) {
	t, fsGroup := p.t, int(*p.spec.SecurityContext.FSGroup)
	for _, mount := range p.container.VolumeMounts {
		dir := filepath.Join(p.root, mount.MountPath)
		check(t, os.MkdirAll(dir, 0o755))
		var source core.VolumeSource
		for _, volume := range p.spec.Volumes {
			if volume.Name == mount.Name {
				source = volume.VolumeSource
			}
		}
		switch {
		case source.CSI != nil:
			attributes, err := defaults.SetDefaultAttributes(source.CSI.VolumeAttributes)
			group, _ := strconv.Atoi(attributes[csi.FSGroupKey]) // without it, root
			check(t, err, os.Chown(dir, 0, group), os.Chmod(dir, 0o550))
			project(t, dir, p.ca.issue(t, attributes, p.name, lifetime), 0o440, group)
		case source.Secret != nil:
			project(t, dir, p.secret, os.FileMode(core.SecretVolumeSourceDefaultMode), fsGroup)
		case source.EmptyDir != nil:
			p.mountDisk(p.network+"-"+mount.Name, dir)
		case source.PersistentVolumeClaim != nil:
			claim := source.PersistentVolumeClaim.ClaimName
			p.mountDisk(cmp.Or(p.bound[claim], claim), dir)
		default: // the controller would have added the claim
			p.mountDisk(mount.Name+"-"+p.name, dir)
		}
	}
}

// disk returns the directory with the files of a volume.
func (c *cluster) disk(name string) string { return filepath.Join(c.dir, "disks", name) }

// mountDisk mounts a volume at dir, unless that has been done. A new one is an empty file system.
func (p *pod) mountDisk(name, dir string) {
	disk := p.disk(name)
	if _, err := os.Stat(dir + "/lost+found"); err == nil {
		return
	}
	check(p.t, os.MkdirAll(disk, 0o755), os.MkdirAll(disk+"/lost+found", 0o700), os.Chown(disk, 0, int(*p.spec.SecurityContext.FSGroup)),
		os.Chmod(disk, 0o775|os.ModeSetgid), syscall.Mount(disk, dir, "", syscall.MS_BIND, ""))
	p.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}

// project replaces all files of a volume at once, as the kubelet and the csi-driver do.
func project(t *testing.T, dir string, files map[string][]byte, mode os.FileMode, group int) {
	data, version := filepath.Join(dir, "..data"), time.Now().Format("..2006_01_02_15_04_05.")+rand.Text()
	old, _ := os.Readlink(data) // empty the first time
	check(t, os.Mkdir(filepath.Join(dir, version), 0o755))
	for name, content := range files {
		path := filepath.Join(dir, version, name)
		check(t, os.WriteFile(path, content, mode), os.Chown(path, 0, group))
		if old == "" {
			check(t, os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)))
		}
	}
	check(t, os.Symlink(version, data+"_tmp"), os.Rename(data+"_tmp", data))
	if old != "" {
		check(t, os.RemoveAll(filepath.Join(dir, old)))
	}
}
