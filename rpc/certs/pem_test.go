//go:build unix

package certs

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft/platform/texttest"
)

func TestFilesFromOtherToolsWorkOrNameTheCause(t *testing.T) {
	const mark = "\ufeff"
	le := func(text string) string { return texttest.UTF16(binary.LittleEndian, text) }
	be := func(text string) string { return texttest.UTF16(binary.BigEndian, text) }
	began, key := time.Now().Add(-time.Hour), newECKey()
	root := newOtherCA("root", newECKey(), began, nil)
	issuer := newOtherCA("issuer", newECKey(), began, root)
	own := issuer.issue("balsa:node:1", key)
	ca, chain := chainPEM(root.certificate), chainPEM(own, issuer.certificate)
	keyDER := must(x509.MarshalPKCS8PrivateKey(key))
	keyPEM := toPEM("PRIVATE KEY", keyDER)

	headers := map[string]string{"Proc-Type": "4,ENCRYPTED"}
	legacy := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: headers})
	pfx := string(must(asn1.Marshal(struct {
		Version int
		Content []byte
	}{3, keyDER})))
	weak := *own
	weak.SignatureAlgorithm = x509.ECDSAWithSHA1
	constrained := *issuer.certificate
	constrained.PermittedDNSDomains = []string{"example.com"}

	for name, test := range map[string]struct{ ca, cert, key, want string }{
		"byte order marks": {mark + ca, mark + chainPEM(own) + mark + chainPEM(issuer.certificate), mark + keyPEM, ""},
		"UTF-16LE":         {le(ca), le(chainPEM(own)) + le(chainPEM(issuer.certificate)), le(keyPEM), ""},
		"UTF-16BE":         {be(ca), be(chain), be(keyPEM), ""},
		"encrypted":        {ca, chain, toPEM("ENCRYPTED PRIVATE KEY", keyDER), "tls.key is encrypted"},
		"legacy encrypted": {ca, chain, string(legacy), "tls.key is encrypted"},
		"DER CA":           {string(root.certificate.Raw), chain, keyPEM, "ca.crt is in the binary format DER"},
		"DER certificate":  {ca, string(own.Raw), keyPEM, "tls.crt is in the binary format DER"},
		"DER key":          {ca, chain, string(keyDER), "tls.key is in the binary format DER"},
		"PFX":              {ca, pfx, pfx, "tls.crt is a PFX"},
		"reversed":         {ca, chainPEM(issuer.certificate, own), keyPEM, "wrong order"},
		"another key":      {ca, chainPEM(issuer.certificate), keyPEM, "does not match"},
		"SHA-1":            {ca, chainPEM(issuer.sign(&weak, key), issuer.certificate), keyPEM, "with ECDSA-SHA1"},
		"constraints":      {ca, chainPEM(own, root.sign(&constrained, issuer.key)), keyPEM, "a CA without name"},
	} {
		_, err := mountSecret(t, t.TempDir(), test.ca, test.cert, test.key).OpenNode()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v; want %q", name, err, test.want)
		}
	}
}

func TestExpiredCASignsNothingUntilItIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := newCA(t)
		time.Sleep(caLifetime - time.Hour)
		node := createNode(t, dir, 1)
		time.Sleep(2 * time.Hour)
		_, nodeErr := CreateNode(dir, 2, nil)
		_, clientErr := CreateClient(dir, "alice")
		_, openErr := OpenNode(node)
		for _, err := range []error{nodeErr, clientErr, openErr} {
			if err == nil || !strings.Contains(err.Error(), "expired on") || !strings.Contains(err.Error(), "renew") {
				t.Errorf("the error is %v", err)
			}
		}

		ca := filepath.Join(dir, caFile)
		if err := os.Remove(ca); err != nil {
			t.Fatal(err)
		}
		if err := CreateCA(dir); err != nil {
			t.Fatal(err)
		}
		createNode(t, dir, 2)
		if _, err := (Files{Dir: node, CA: ca}).OpenNode(); err != nil {
			t.Errorf("an old certificate with the renewed CA: %v", err)
		}
	})
}
