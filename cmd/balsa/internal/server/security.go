package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"time"

	"balsa/api/access"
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
	s.access, err = access.Open(s.cfg.TokenFile)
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

// expiryWarning is how long before the end of its certificate a node begins to warn.
const expiryWarning = 30 * 24 * time.Hour

// watchExpiry warns every day while the certificate of this node expires soon, and once more when it
// expires. Nothing else tells the operator then: the open connections remain.
func (s *server) watchExpiry(ctx context.Context) {
	for {
		if problem := s.expiryProblem(time.Now()); problem != "" {
			s.log.Warn(problem)
		}
		pause := 24 * time.Hour
		if left := time.Until(s.certs.Expires()); left > 0 {
			pause = min(pause, left+time.Second) // afterAbout may round down
		}
		select {
		case <-afterAbout(pause):
		case <-ctx.Done():
			return
		}
	}
}

// expiryProblem returns a warning for the operator if the certificate of this node expires soon,
// and "" otherwise.
func (s *server) expiryProblem(now time.Time) string {
	if s.certs == nil {
		return ""
	}
	expires := s.certs.Expires()
	when := expires.UTC().Format(time.DateTime + " UTC")
	text := fmt.Sprintf("the certificate of node %d expires on %s", s.cfg.ID, when)
	switch {
	case expires.Sub(now) >= expiryWarning:
		return ""
	case !now.Before(expires):
		text = fmt.Sprintf("node %d cannot open new connections, because its certificate expired on %s", s.cfg.ID, when)
	}
	return text + "; create a new one with balsa cert, and copy it to " + cmp.Or(s.cfg.CertFile, s.cfg.CertsDir)
}
