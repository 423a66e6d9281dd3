package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"balsa/api/access"
	"balsa/cmd/balsa/internal/overview/expiry"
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
	problem  atomic.Pointer[error]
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
	if errors.Is(err, context.Canceled) { // the node stops
		return
	}
	old := r.problem.Swap(&err)
	if old != nil && (*old).Error() == err.Error() && time.Since(r.reported) < reminderInterval {
		return
	}
	r.reported = time.Now()
	if isPartlyIgnored(err) {
		s.log.Error("ignored a part of the token file; the rest is in use", "path", paths, "error", err)
	} else {
		s.log.Error("cannot read the "+r.what+" again; the old ones stay in use", "path", paths, "error", err)
	}
}

func isPartlyIgnored(err error) bool { return errors.As(err, new(access.IgnoredError)) }

// reloadErrors describes the files that this node has refused to reload, as a whole or in part. Every client can
// read these descriptions, so the errors must not quote a secret.
func (s *server) reloadErrors() []string {
	var all []string
	for _, r := range s.reloadables {
		switch problem := r.problem.Load(); {
		case problem == nil:
		case isPartlyIgnored(*problem):
			all = append(all, fmt.Sprintf("node %d ignores a part of its token file: %v", s.cfg.ID, *problem))
		default:
			all = append(all, fmt.Sprintf("node %d cannot reload its %s, and still uses the old ones: %v",
				s.cfg.ID, r.what, *problem))
		}
	}
	return all
}

// follow calls open now, and reload after each change of the files.
func (s *server) follow(what string, paths []string, open, reload func() error) error {
	r := &reloadable{what: what, Paths: paths, Load: open, Settle: true}
	err := r.Reload()
	r.Load = reload
	s.reloadables = append(s.reloadables, r)
	if isPartlyIgnored(err) {
		s.recordReload(r, err)
		return nil
	}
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
	if err := s.access.ReloadWhenComplete(s.background.ctx); err != nil {
		return err
	}
	s.warnIfNoClients()
	return nil
}

// warnIfNoClients explains the effect of a copy that has failed. No client could read that in the status.
func (s *server) warnIfNoClients() {
	if s.access.Empty() {
		s.log.Warn("the token file lists no client, so this node rejects all of them; add one with balsa token",
			"path", s.cfg.TokenFile)
	}
}
