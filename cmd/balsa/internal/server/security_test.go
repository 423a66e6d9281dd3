package server

import (
	"bytes"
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
	s := &server{cfg: Config{ID: 1, CertsDir: path}}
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

func TestIncompleteTokenFileIsReportedAndNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := &server{cfg: Config{TokenFile: filepath.Join(t.TempDir(), "tokens")}, log: slog.New(slog.NewTextHandler(&log, nil))}
		write := func(text string) {
			if err := os.WriteFile(s.cfg.TokenFile, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("alice read certificate\n")
		if err := s.openSecurityFiles(); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			text, logged string
			known        bool
		}{{"", "the file is empty", true}, {"bob read cert", "line 1", true}, {"# nobody\n", `"read the tokens again`, false}} {
			log.Reset()
			write(step.text)
			s.background = newBackground(t.Context())
			s.background.run(s.followSecurityFiles)
			time.Sleep(30 * time.Second)
			s.background.end()
			if _, known := s.access.ByCertificate("alice"); known != step.known || strings.Count(log.String(), step.logged) != 1 {
				t.Errorf("%q: alice is known: %v; the log:\n%s", step.text, known, &log)
			}
			if reported := s.reloadErrors(); step.known != (len(reported) == 1) {
				t.Errorf("%q: the node reports %q", step.text, reported)
			}
		}
	})
}
