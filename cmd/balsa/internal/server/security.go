package server

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"balsa/api/access"
	"balsa/cmd/balsa/internal/overview/expiry"
	"balsa/raft"
	"balsa/rpc/certs"
)

func (c Config) certificates() certs.Files {
	return certs.Files{Dir: c.CertsDir, CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile}
}

func (c Config) usesTLS() bool { return c.certificates() != certs.Files{} }

func (c Config) gossipKeyFile() string {
	return cmp.Or(c.GossipKeyFile, filepath.Join(c.CertsDir, certs.GossipKeyFile))
}

// openSecurityFiles reads the certificates, gossip keys and tokens. See reload.go for their changes.
func (s *server) openSecurityFiles() error {
	if s.cfg.usesTLS() {
		err := s.follow("certificates", s.cfg.certificates().NodePaths(), s.openCertificates, s.reloadCertificates)
		if err == nil {
			err = s.follow("gossip keys", []string{s.cfg.gossipKeyFile()}, s.openGossipKeys, s.reloadGossipKeys)
		}
		if err != nil && s.cfg.CertsDir != "" {
			err = fmt.Errorf("--certs-dir: %w", err)
		}
		if err != nil {
			return err
		}
	}
	if s.cfg.TokenFile != "" {
		if err := s.follow("tokens", []string{s.cfg.TokenFile}, s.openTokens, s.reloadTokens); err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
	}
	return nil
}

func (s *server) openCertificates() (err error) {
	if s.certs, err = s.cfg.certificates().OpenNode(); err != nil {
		return ExplainCertificates(s.cfg.certificates(), err)
	}
	if id := raft.NodeID(s.certs.NodeID()); id != s.cfg.ID {
		return fmt.Errorf("%s contains the certificate of node %d, but --id is %d: use that of this node; nodes cannot share one",
			cmp.Or(s.cfg.CertFile, s.cfg.CertsDir), id, s.cfg.ID)
	}
	return nil
}

func (s *server) openGossipKeys() (err error) {
	s.gossipKeys, err = s.readGossipKeys()
	return err
}

func (s *server) openTokens() (err error) {
	if s.access, err = access.Open(s.cfg.TokenFile); err == nil {
		s.warnIfNoClients()
	}
	return err
}

// peerTLS returns the configuration for connections between nodes, or nil without TLS.
func (s *server) peerTLS() func() *tls.Config {
	if s.certs == nil {
		return nil
	}
	return s.certs.Peer
}

// clientTLS returns the configuration for connections of clients, or nil without TLS.
func (s *server) clientTLS() func() *tls.Config {
	if s.certs == nil {
		return nil
	}
	return s.certs.Server
}

// url returns the URL of an address at which this node serves HTTP.
func (s *server) url(addr string) string {
	if s.certs == nil {
		return "http://" + addr
	}
	return "https://" + addr
}

// expiryWarnings describes the certificates of this node and its CAs that are due for renewal.
func (s *server) expiryWarnings(now time.Time) []string {
	if s.certs == nil {
		return nil
	}
	name := fmt.Sprintf("node %d", s.cfg.ID)
	return expiry.Owner{Name: name, Files: s.cfg.certificates(), Chain: s.certs.Chain()}.Warnings(now)
}

// warnOfMissingHosts logs those hosts for which the certificate of this node is not valid. Only new clients notice
// that: open connections remain, and other nodes check the node's ID instead of its host.
func (s *server) warnOfMissingHosts(hosts ...string) {
	own := s.certs.Chain()[0]
	missing := slices.DeleteFunc(hosts, func(host string) bool { return own.VerifyHostname(host) == nil })
	if len(missing) > 0 {
		s.log.Warn("clients cannot connect to this node at some of its addresses, because its certificate lacks them; "+
			"if clients use them, create a certificate that includes them",
			"hosts", strings.Join(missing, ", "), "path", cmp.Or(s.cfg.CertFile, s.cfg.CertsDir))
	}
}

// hostsIn returns the host names and IP addresses in a certificate.
func hostsIn(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}
