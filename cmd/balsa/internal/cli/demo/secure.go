package demo

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"balsa/api/access"
	"balsa/raft/platform"
	"balsa/rpc/certs"
)

// With --secure, the data directory also contains these files. They stay the same when the demo is
// started again with the same directory.
const (
	certsDir  = "certs"  // the CA, and the certificates of the nodes
	tokenFile = "tokens" // the --token-file of the nodes
	ownToken  = "token"  // the token of this demo and its user, who may do everything
)

// openAPI returns a client for the nodes. With --secure, it creates what the nodes need first.
func (d *demo) openAPI() (*apiClient, error) {
	if !d.cfg.Secure {
		return &apiClient{scheme: "http"}, nil
	}
	if err := d.createCertificates(); err != nil {
		return nil, err
	}
	token, err := d.readOrCreateToken()
	if err != nil {
		return nil, err
	}
	ca, err := certs.OpenClient(filepath.Join(d.dir, certsDir))
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{TLSClientConfig: ca.Client()}
	return &apiClient{Transport: transport, scheme: "https", tls: ca.Client(), token: token}, nil
}

// createCertificates creates the certificates that do not exist yet. One of them is for a node
// that the user may add.
func (d *demo) createCertificates() error {
	dir := filepath.Join(d.dir, certsDir)
	if isMissing(filepath.Join(dir, "ca.crt")) {
		if err := certs.CreateCA(dir); err != nil {
			return err
		}
	}
	for id := 1; id <= d.joiner; id++ {
		if isMissing(filepath.Join(nodeCerts(d.dir, id), "node.crt")) {
			if _, err := certs.CreateNode(dir, uint64(id), nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// readOrCreateToken returns the token in ownToken.
func (d *demo) readOrCreateToken() (string, error) {
	path := filepath.Join(d.dir, ownToken)
	text, err := platform.ReadText(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return strings.TrimSpace(string(text)), err
	}
	token, err := access.AddToken(filepath.Join(d.dir, tokenFile), "demo", access.Admin)
	if err != nil {
		return "", err
	}
	return token, os.WriteFile(path, []byte(token+"\n"), 0o600)
}

func nodeCerts(dir string, id int) string {
	return filepath.Join(dir, certsDir, "node"+strconv.Itoa(id))
}

// securityFlags returns the arguments with which a node finds its files.
func securityFlags(dir string, id int) []string {
	return []string{"--certs-dir", nodeCerts(dir, id), "--token-file", filepath.Join(dir, tokenFile)}
}
