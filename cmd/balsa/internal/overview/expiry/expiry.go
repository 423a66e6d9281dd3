// Package expiry tells an operator which certificate to renew, and when.
package expiry

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"balsa/rpc/certs"
)

// Owner is a node or a client, with its certificates.
type Owner struct {
	// Name is a phrase such as "node 1".
	Name  string
	Files certs.Files
	// Chain is the result of [certs.Directory.Chain].
	Chain []*x509.Certificate
}

// maxNotice is how long before its end a long-lived certificate is due for renewal.
const maxNotice = 30 * 24 * time.Hour

// isDue reports whether a certificate should have been renewed. step-ca and cert-manager do that when a third of
// its lifetime is left, so a certificate in its last quarter means that the renewal has failed.
func isDue(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(maxNotice, c.NotAfter.Sub(c.NotBefore)/4)
}

// Warnings describes each certificate in the chain that is due for renewal, and what to do.
func (o Owner) Warnings(now time.Time) []string {
	var warnings []string
	for i, c := range o.Chain {
		if !isDue(c, now) {
			continue
		}
		which, remedy := o.describe(i)
		when := c.NotAfter.UTC().Format(time.DateTime + " UTC")
		text := fmt.Sprintf("%s expires on %s", which, when)
		if !now.Before(c.NotAfter) {
			text = fmt.Sprintf("%s cannot open new connections, because %s expired on %s", o.Name, which, when)
		}
		warnings = append(warnings, text+"; "+remedy)
	}
	return warnings
}

// describe returns the name of the certificate at an index of the chain, and how to renew it.
func (o Owner) describe(i int) (which, remedy string) {
	certFile, caFile := cmp.Or(o.Files.Cert, o.Files.Dir), cmp.Or(o.Files.CA, o.Files.Dir)
	name := o.Chain[i].Subject.CommonName
	switch i {
	case 0:
		return "the certificate of " + o.Name,
			"renew it with balsa cert or your own CA, and copy it to " + certFile
	case len(o.Chain) - 1:
		return fmt.Sprintf("the certificate of %s's CA, %.100q,", o.Name, name),
			"renew the CA's certificate, and copy it to " + caFile + " and to all other nodes and clients"
	}
	return fmt.Sprintf("the certificate of %s's intermediate CA, %.100q,", o.Name, name),
		"renew that CA, and copy the new chain to " + certFile
}

// A Reminder lets a log repeat its warnings once a day. It is not safe for concurrent use.
type Reminder struct {
	warnings []string
	given    time.Time
}

// Due returns the warnings if they have changed, or if it last returned them a day ago. Otherwise it returns nil.
func (r *Reminder) Due(warnings []string, now time.Time) []string {
	if slices.Equal(warnings, r.warnings) && now.Sub(r.given) < 24*time.Hour {
		return nil
	}
	r.warnings = warnings
	r.given = now
	return warnings
}
