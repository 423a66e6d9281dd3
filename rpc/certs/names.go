package certs

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// scheme begins the URI in a certificate that names its owner, such as balsa:node:1 or
// balsa:client:alice. It is a URI, not the common name or a host name: certificate authorities
// treat those as labels, and a client could obtain one that looks like a node.
const scheme = "balsa"

// kind is what a certificate can name.
type kind string

const (
	kindNode   kind = "node"
	kindClient kind = "client"
)

func nameURI(k kind, name string) *url.URL {
	return &url.URL{Scheme: scheme, Opaque: string(k) + ":" + name}
}

// nameIn returns the name of the given kind in a certificate, or "".
func nameIn(certificate *x509.Certificate, k kind) string {
	for _, uri := range certificate.URIs {
		if name, ok := strings.CutPrefix(uri.Opaque, string(k)+":"); ok && uri.Scheme == scheme {
			return name
		}
	}
	return ""
}

// NodeID returns the ID of the node that a verified certificate names, or an error if it does
// not name one. The name is the ID, or that of a pod: see [PodID]. If there are several, only the first
// one counts.
func NodeID(certificate *x509.Certificate) (uint64, error) {
	name := nameIn(certificate, kindNode)
	if id, ok := PodID(name); ok {
		return id, nil
	}
	id, err := strconv.ParseUint(name, 10, 64)
	if err != nil || id == 0 {
		return 0, fmt.Errorf("%w: create one with balsa cert node", errNotANode)
	}
	return id, nil
}

var podName = regexp.MustCompile(`^[a-z][a-z0-9-]*-(0|[1-9][0-9]{0,8})(\.[a-z0-9.-]*)?$`)

// PodID returns the ID of the node in a pod of a StatefulSet, from its host name: 1 for balsa-0 or
// balsa-0.balsa.default.svc. Kubernetes counts from 0, and can put the name of a pod into its certificate,
// but cannot add 1.
func PodID(host string) (id uint64, ok bool) {
	match := podName.FindStringSubmatch(host)
	if match == nil {
		return 0, false
	}
	ordinal, err := strconv.ParseUint(match[1], 10, 64)
	return ordinal + 1, err == nil
}

// ClientName returns the name of the client that a verified certificate names, or "".
func ClientName(certificate *x509.Certificate) string { return nameIn(certificate, kindClient) }
