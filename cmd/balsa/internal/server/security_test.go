package server

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/rpc/certs"
)

// withCertificate returns a server with a new certificate.
func withCertificate(t *testing.T) *server {
	t.Helper()
	dir := t.TempDir()
	if err := certs.CreateCA(dir); err != nil {
		t.Fatal(err)
	}
	path, err := certs.CreateNode(dir, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &server{cfg: Config{CertsDir: path}}
	s.cfg.ID = 1
	if err := s.openSecurityFiles(); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestOperatorLearnsOfExpiryInTime(t *testing.T) {
	s := withCertificate(t)
	const day = 24 * time.Hour
	for left, want := range map[time.Duration]string{31 * day: "", 29 * day: "expires on", 0: "expired on", -day: "expired on"} {
		problem := strings.Join(s.expiryWarnings(s.certs.Expires().Add(-left)), "")
		if !strings.Contains(problem, want) || want == "" && problem != "" {
			t.Errorf("%v before the end: %q, want %q", left, problem, want)
		}
	}
	if warnings := (&server{}).expiryWarnings(time.Now()); warnings != nil {
		t.Errorf("without a certificate: %q", warnings)
	}
}

// A cluster continues to work with expired certificates until a connection breaks, perhaps for weeks.
func TestExpiryIsLoggedWhenItHappens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withCertificate(t)
		var log bytes.Buffer
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		time.Sleep(time.Until(s.certs.Expires().Add(-time.Minute)))
		s.background = newBackground(t.Context())
		s.background.run(s.followSecurityFiles)
		time.Sleep(time.Minute + 2*time.Second)
		s.background.end()
		if text := log.String(); strings.Count(text, "expires on") != 1 || strings.Count(text, "expired on") != 1 {
			t.Errorf("the log does not contain one warning and the end:\n%s", text)
		}
	})
}

func TestNodeFollowsTokenFileAndReportsProblems(t *testing.T) {
	const alice, typo, deleted = "alice read certificate\n", "bob read cert\n", "no file"
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		path := filepath.Join(t.TempDir(), "tokens")
		s := &server{cfg: Config{TokenFile: path}, log: slog.New(slog.NewTextHandler(&log, nil))}
		if err := errors.Join(os.WriteFile(path, []byte(typo+alice), 0o600), s.openSecurityFiles()); err != nil {
			t.Fatal(err)
		}
		if _, known := s.access.ByCertificate("alice"); !known || len(s.reloadErrors()) != 1 || log.Len() == 0 {
			t.Errorf("after a start with a typo, alice is known: %v; the log:\n%s", known, &log)
		}
		for _, step := range []struct {
			text             string
			mode             os.FileMode
			known            bool
			logged, reported string
		}{
			{"", 0o600, false, "lists no client", ""},
			{alice, 0o644, true, "read the tokens again", ""},
			{deleted, 0, true, "the old ones stay in use", "still uses the old ones"},
			{typo, 0o600, false, "line 1", "ignores a part of its token file"},
			{alice, 0o666, false, "can only revoke", "can only revoke"},
			{alice, 0o600, true, "read the tokens again", ""},
		} {
			log.Reset()
			err := errors.Join(os.WriteFile(path, []byte(step.text), 0o600), os.Chmod(path, step.mode))
			if step.text == deleted {
				err = os.Remove(path)
			}
			if err != nil {
				t.Fatal(err)
			}
			s.background = newBackground(t.Context())
			s.background.run(s.followSecurityFiles)
			time.Sleep(30 * time.Second)
			s.background.end()
			_, known := s.access.ByCertificate("alice")
			if known != step.known || strings.Count(log.String(), step.logged) != 1 {
				t.Errorf("%+v: alice is known: %v; the log:\n%s", step, known, &log)
			}
			reported := strings.Join(s.reloadErrors(), "")
			if !strings.Contains(reported, step.reported) || step.reported == "" && reported != "" {
				t.Errorf("%+v: the node reports %q", step, reported)
			}
		}
	})
}

func TestSignalDuringCopyOfTokenFileDisturbsNoClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signal := make(chan struct{})
		path := filepath.Join(t.TempDir(), "tokens")
		s := &server{cfg: Config{TokenFile: path, Reload: signal}, log: slog.New(slog.DiscardHandler)}
		err := errors.Join(os.WriteFile(path, []byte("alice read certificate\n"), 0o600), s.openSecurityFiles(),
			os.Truncate(path, 0))
		if err != nil {
			t.Fatal(err)
		}
		s.background = newBackground(t.Context())
		s.background.run(s.followSecurityFiles)
		signal <- struct{}{}
		time.Sleep(time.Second)
		s.background.end()
		if _, known := s.access.ByCertificate("alice"); !known || len(s.reloadErrors()) > 0 {
			t.Errorf("alice is known: %v; the node reports %q", known, s.reloadErrors())
		}
	})
}
