package certs

import (
	"bytes"
	"crypto/tls"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"strings"

	"balsa/raft/platform"
)

// For most files that it cannot use, crypto/tls only reports that it has found no PEM data, or no matching key.
// The functions here name the cause instead.

// readPEM reads a file with certificates or a key.
func readPEM(path string) ([]byte, error) {
	raw, err := platform.ReadFile(path)
	if err != nil {
		return nil, err
	}
	// A byte order mark hides the block after it. Files that were concatenated have several marks.
	text := bytes.ReplaceAll(platform.PlainText(raw), []byte("\ufeff"), nil)
	if block, _ := pem.Decode(text); block == nil {
		return text, explainBinary(path, raw)
	}
	return text, nil
}

// explainBinary returns an error if a file has one of the binary formats for certificates and keys.
func explainBinary(path string, content []byte) error {
	var pfx struct{ Version int }
	var der struct{}
	if _, err := asn1.Unmarshal(content, &pfx); err == nil && pfx.Version == 3 {
		return fmt.Errorf("%s is a PFX (PKCS #12) file, not PEM: convert it with openssl pkcs12 -nodes", path)
	}
	if _, err := asn1.Unmarshal(content, &der); err == nil {
		return fmt.Errorf("%s is in the binary format DER, not PEM: "+
			"convert a certificate with openssl x509 -inform DER, and a key with openssl pkey -inform DER", path)
	}
	return nil
}

// readKey is like readPEM, but rejects an encrypted key.
func readKey(path string) ([]byte, error) {
	text, err := readPEM(path)
	for _, block := range pemBlocks(text) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, fmt.Errorf("%s is encrypted with a passphrase: decrypt it with openssl pkey", path)
		}
	}
	return text, err
}

// readKeyPair is like [tls.LoadX509KeyPair].
func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := readPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readKey(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	switch {
	case err == nil:
		return pair, nil
	case hasCertificateFor(chain, key):
		return pair, fmt.Errorf("the chain in %s is in the wrong order: "+
			"put the certificate that belongs to %s first, and then its CAs", certFile, keyFile)
	}
	return pair, fmt.Errorf("cannot use %s with %s: %w", certFile, keyFile, err)
}

// hasCertificateFor reports whether any certificate in a chain belongs to a key.
func hasCertificateFor(chain, key []byte) bool {
	for _, block := range pemBlocks(chain) {
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(block), key); err == nil {
			return true
		}
	}
	return false
}

func pemBlocks(text []byte) (blocks []*pem.Block) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	return blocks
}

// isCutOff reports whether the last PEM block is incomplete. crypto/x509 would skip it.
func isCutOff(text []byte) bool {
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return bytes.Contains(text, []byte("-----BEGIN"))
		}
		text = rest
	}
}
