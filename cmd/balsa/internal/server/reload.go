package server

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"balsa/cmd/balsa/internal/expiry"
	"balsa/gossip"
	"balsa/rpc/certs"
)

// reloadInterval is the time between two looks at the certificates, gossip keys and tokens. A change
// takes effect at the second look.
const reloadInterval = time.Second

// reloadable is a group of files that a running node reads again.
type reloadable struct {
	certs.Reloader
	what string
	// problem is the error of the last attempt, or nil if that has succeeded. reported is when it was last logged.
	problem  atomic.Pointer[string]
	reported time.Time
}

// followSecurityFiles reads files again when they change, and when Config.Reload receives a value. It also warns
// of certificates that expire. Nothing else tells the operator when that happens: the open connections remain.
func (s *server) followSecurityFiles(ctx context.Context) {
	var reminder expiry.Reminder
	for {
		now := time.Now()
		for _, warning := range reminder.Due(s.expiryWarnings(now), now) {
			s.log.Warn(warning)
		}
		var look <-chan time.Time
		if len(s.reloadables) > 0 {
			look = afterAbout(reloadInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-look:
			for _, r := range s.reloadables {
				if loaded, err := r.Poll(); loaded || err != nil {
					s.recordReload(r, err)
				}
			}
		case <-s.cfg.Reload:
			if len(s.reloadables) == 0 {
				s.log.Info("ignored SIGHUP: balsa reads its other settings only when it starts")
			}
			for _, r := range s.reloadables {
				r.reported = time.Time{} // the operator waits for an answer
				s.recordReload(r, r.Reload())
			}
		}
	}
}

// recordReload keeps and logs the result of an attempt, but logs the same error only once a minute.
func (s *server) recordReload(r *reloadable, err error) {
	paths := strings.Join(r.Paths, ", ")
	if err == nil {
		r.problem.Store(nil)
		s.log.Info("read the "+r.what+" again", "path", paths)
		return
	}
	problem := err.Error()
	if old := r.problem.Swap(&problem); old == nil || *old != problem || time.Since(r.reported) >= reminderInterval {
		r.reported = time.Now()
		s.log.Error("cannot read the "+r.what+" again; the old ones stay in use", "path", paths, "error", err)
	}
}

// reloadErrors describes the files that this node has refused to reload. Every client can read these
// descriptions, so the errors must not quote a secret.
func (s *server) reloadErrors() []string {
	var all []string
	for _, r := range s.reloadables {
		if problem := r.problem.Load(); problem != nil {
			all = append(all, fmt.Sprintf("node %d cannot reload its %s, and still uses the old ones: %s",
				s.cfg.ID, r.what, *problem))
		}
	}
	return all
}

// follow calls open now, and reload after each change of the files.
func (s *server) follow(what string, paths []string, open, reload func() error) error {
	r := &reloadable{what: what, Reloader: certs.Reloader{Paths: paths, Load: open, Settle: true}}
	err := r.Reload()
	r.Load = reload
	s.reloadables = append(s.reloadables, r)
	return err
}

func (s *server) reloadCertificates() error {
	old := s.certs.Chain()[0]
	if err := s.certs.Reload(); err != nil {
		return err
	}
	s.warnOfMissingHosts(hostsIn(old)...)
	s.transport.Recheck() // the CA of a peer may be gone
	return nil
}

func (s *server) reloadGossipKeys() error {
	keys, err := s.readGossipKeys()
	if err != nil {
		return err
	}
	return s.gossip.SetKeys(keys)
}

func (s *server) readGossipKeys() ([][]byte, error) {
	keys, err := gossip.ReadKeys(s.cfg.gossipKeyFile())
	if err != nil {
		return nil, err
	}
	return keys, certs.CheckPrivate(s.cfg.gossipKeyFile())
}

func (s *server) reloadTokens() error {
	// A copy that has failed must not lock out all clients.
	if info, err := os.Stat(s.cfg.TokenFile); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
		return fmt.Errorf("%s: the file is empty: to remove all clients, leave a line with a comment, such as #",
			s.cfg.TokenFile)
	}
	return s.access.Reload()
}
