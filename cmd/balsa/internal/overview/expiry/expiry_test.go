package expiry

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	"balsa/rpc/certs"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func certificate(name string, lifetime, left time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: now.Add(left - lifetime),
		NotAfter:  now.Add(left),
	}
}

func warnings(chain ...*x509.Certificate) []string {
	return Owner{Name: "node 1", Files: certs.Files{CA: "ca.pem", Cert: "own.pem"}, Chain: chain}.Warnings(now)
}

func TestNoticeFollowsTheLifetime(t *testing.T) {
	for _, test := range []struct {
		lifetime, left time.Duration
		want           int
	}{
		{2 * year, 31 * day, 0}, {2 * year, 29 * day, 1},
		{90 * day, 29 * day, 0}, {90 * day, 22 * day, 1}, // cert-manager renews at 30 days
		{day, day, 0}, {day, 7 * time.Hour, 0}, {day, 5 * time.Hour, 1}, // step-ca renews at 8 hours
		{day, -year, 1},
	} {
		got := warnings(certificate("", test.lifetime, test.left), certificate("root", 10*year, year))
		if len(got) != test.want {
			t.Errorf("%v of %v are left: %q", test.left, test.lifetime, got)
		}
	}
	if got := warnings(); got != nil {
		t.Errorf("without a certificate: %q", got)
	}
}

// The node's own certificate is fresh, but expires before any CA.
func TestWarningNamesTheCertificate(t *testing.T) {
	own, valid := certificate("", day, day), certificate("valid", 10*year, year)
	ending := certificate("ending", 10*year, 9*day)
	for want, chain := range map[string][]*x509.Certificate{
		`node 1's CA, "ending", expires on 2030-01-10`: {own, valid, ending},
		"copy it to ca.pem":                            {own, ending},
		`node 1's intermediate CA, "ending", expires`:  {own, ending, valid},
		"copy the new chain to own.pem":                {own, ending, valid},
		`because the certificate of node 1's CA`:       {own, certificate("ended", year, 0)},
		"because the certificate of node 1 expired":    {certificate("", day, 0), valid},
	} {
		if got := warnings(chain...); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWarningsAreRepeatedDailyAndAfterAChange(t *testing.T) {
	var reminder Reminder
	given := 0
	for at := now; at.Before(now.Add(30 * day)); at = at.Add(time.Minute) {
		given += len(reminder.Due([]string{"expires"}, at))
	}
	if given != 30 {
		t.Errorf("%d warnings in 30 days", given)
	}
	if got := reminder.Due([]string{"expired"}, now.Add(30*day-time.Minute)); len(got) != 1 {
		t.Errorf("after a change: %q", got)
	}
}
