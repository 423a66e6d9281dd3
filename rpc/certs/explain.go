package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Explain returns one sentence with the cause of a failed TLS handshake and its remedy, or "" if
// the error has nothing to do with TLS. It works on both sides: the one that has rejected a
// certificate, and the one that only receives the alert.
func Explain(err error) string {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return explainInvalid(invalid)
	}
	if unknown, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		if isWeaklySigned(unknown.Cert) {
			return fmt.Sprintf("%s is signed with %v, which is insecure: have its CA sign it with SHA-256",
				describe(unknown.Cert), unknown.Cert.SignatureAlgorithm)
		}
		return fmt.Sprintf("%s comes from another CA: create it with the CA of this cluster, or add its CA to ca.crt", describe(unknown.Cert))
	}
	if host, ok := errors.AsType[x509.HostnameError](err); ok {
		return fmt.Sprintf("%s is valid for %s, not for %.100q: use one of these names, or create a certificate with the other one",
			describe(host.Certificate), hostsOf(host.Certificate), host.Host)
	}
	if errors.Is(err, errNotANode) {
		return errNotANode.Error() + ": create one with balsa cert node"
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return withoutTLS
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return explainAlert(alert.Err.Error())
	}
	return explainText(err)
}

const (
	withoutTLS = "the other side does not use TLS: use certificates on both sides or on neither"
	oldTLS     = "the other side does not support TLS 1.3: update it"
)

// isWeaklySigned reports whether crypto/x509 rejects the signature that links a certificate to its CA. It
// reports that as an unknown CA. The signature of a root does not matter.
func isWeaklySigned(c *x509.Certificate) bool {
	weak := []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1}
	return slices.Contains(weak, c.SignatureAlgorithm) && !bytes.Equal(c.RawIssuer, c.RawSubject)
}

func explainInvalid(invalid x509.CertificateInvalidError) string {
	certificate, now := invalid.Cert, time.Now()
	switch {
	case invalid.Reason == x509.IncompatibleUsage:
		return describe(certificate) + " does not allow this use: create one with balsa cert node for a node, and with balsa cert client for a client"
	case invalid.Reason == x509.CANotAuthorizedForThisName:
		return fmt.Sprintf("the name constraints of a CA reject a certificate (%.200q): "+
			"use a CA without name constraints, because they also reject URIs such as balsa:node:1", invalid.Detail)
	case invalid.Reason != x509.Expired:
		return fmt.Sprintf("%s is invalid: %v; create a new one with balsa cert", describe(certificate), invalid)
	case now.Before(certificate.NotBefore):
		return fmt.Sprintf("%s is not valid until %s, and this machine's clock shows %s: correct the clock here, or where the certificate was created",
			describe(certificate), inUTC(certificate.NotBefore), inUTC(now))
	case certificate.IsCA:
		return fmt.Sprintf("%s expired on %s, and it belongs to a CA: renew that certificate on all nodes and clients, "+
			"or correct the clock of this machine, which shows %s",
			describe(certificate), inUTC(certificate.NotAfter), inUTC(now))
	}
	return fmt.Sprintf("%s expired on %s: create a new one with balsa cert, or correct the clock of this machine, which shows %s",
		describe(certificate), inUTC(certificate.NotAfter), inUTC(now))
}

func inUTC(t time.Time) string { return t.UTC().Format(time.DateTime + " UTC") }

// explainAlert explains why the other side has ended the handshake. crypto/tls has no public type
// for alerts.
func explainAlert(alert string) string {
	switch strings.TrimPrefix(alert, "tls: ") {
	case "expired certificate":
		return "the other side reports that the certificate of this one has expired or is not valid yet: create a new one with balsa cert, or correct the clock of the other machine"
	case "unknown certificate authority":
		return "the other side does not know the CA of this one: give both the same ca.crt"
	case "certificate required":
		return "the other side requires a certificate: create one with balsa cert"
	case "bad certificate", "unknown certificate": // the second one comes from Chrome
		return "the other side rejects the certificate of this one: its log or error message contains the reason"
	case "protocol version not supported":
		return oldTLS
	}
	return "the other side has ended the TLS handshake: " + alert
}

// explainText recognizes the errors of crypto/tls and net/http that have no type.
func explainText(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	for _, known := range []struct{ part, explanation string }{
		{"tls: client didn't provide a certificate", "the other side has presented no certificate: create one with balsa cert, and use it there"},
		{"tls: client offered only unsupported versions", oldTLS},
		{"tls: server selected unsupported protocol version", oldTLS},
		// OpenSSL, and so curl, rejects a certificate with an alert that crypto/tls cannot decrypt.
		{"tls: bad record MAC", "the other side has ended the TLS handshake, probably because it does not know the CA of this one: give it the same ca.crt"},
		{"http: server gave HTTP response to HTTPS client", withoutTLS},
	} {
		if strings.Contains(text, known.part) {
			return known.explanation
		}
	}
	if strings.Contains(text, "tls: ") || strings.Contains(text, "x509: ") {
		return fmt.Sprintf("the TLS handshake has failed: %.200q", text) // it may contain any part of the certificate
	}
	return ""
}

// describe names the owner of a certificate, which may be anyone's. So the length is limited.
func describe(certificate *x509.Certificate) string {
	if id, err := NodeID(certificate); err == nil {
		return fmt.Sprintf("the certificate of node %d", id)
	}
	if name := ClientName(certificate); name != "" {
		return fmt.Sprintf("the certificate of client %.100q", name)
	}
	return fmt.Sprintf("the certificate of %.100q", certificate.Subject.CommonName)
}

// hostsOf lists the host names and addresses in a certificate. It may be anyone's, because the host name
// is verified first, so the names may contain control characters for the terminal of the operator.
func hostsOf(certificate *x509.Certificate) string {
	hosts := slices.Clone(certificate.DNSNames)
	for _, ip := range certificate.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	if len(hosts) == 0 {
		return "no host"
	}
	quoted := strconv.Quote(strings.Join(hosts, ", "))
	return fmt.Sprintf("%.300s", quoted[1:len(quoted)-1])
}
