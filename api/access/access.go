// Package access decides which clients may use the HTTP API of a node, and for what. It is public because
// cmd imports it.
//
// Each node has a file with one line for each client:
//
//	# name  right  proof
//	alice   write  sha256:5994471abb01112afcc18159f6cc74b4f511b99806da59b3caf5a9c173cacfc5
//	bob     admin  certificate
//	shop    write  limited-certificate  "shop/" read:"prices/"
//	stats   read   limited-certificate
//
// alice sends a token, of which the file contains only the hash. bob has a certificate with his
// name, which the cluster's CA has signed. Their rights apply to the whole store, and that of shop
// only to the keys with its prefixes. stats is limited too, but has no prefixes: it may read only the metrics.
//
// Limited clients have tokens and certificates of their own kind, which fit only a limited line.
// So neither a slip in editing nor a node with an outdated file can make such a client unlimited.
package access

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// Right is what a client may do. Each right includes the ones before it.
type Right uint8

// The rights.
const (
	None  Right = iota // only what needs no right, such as health checks
	Read               // read keys and the state of the cluster
	Write              // write keys
	Admin              // change the cluster and its nodes
)

var rightNames = []string{"none", "read", "write", "admin"}

func (r Right) String() string { return rightNames[r] }

// ParseRight returns the right with that name. No client can have the right "none".
func ParseRight(name string) (Right, bool) {
	i := slices.Index(rightNames, name)
	return Right(max(i, 0)), i > 0
}

// Client is an authenticated client.
type Client struct {
	Name  string
	Right Right
	// limits is nil if the right applies to the whole store.
	limits *limits
}

// File is an open token file. It is safe for concurrent use.
type File struct {
	path      string
	current   atomic.Pointer[clients]
	digest    atomic.Pointer[string] // of current
	reloading atomic.Bool
	// lastLine is the line of the last client in the file, or "": see [File.ReloadWhenComplete].
	lastLine string
}

// clients are those that may use the node. If there are none, nobody may.
type clients map[proof]Client

// proof is how a client proves its name.
type proof struct {
	// kind begins the third word of a line.
	kind string
	// value is the hash of a token, or the name in a certificate.
	value string
}

// The kinds of proofs.
const (
	kindToken              = "sha256:"
	kindCertificate        = "certificate"
	kindLimitedToken       = "limited-token:"
	kindLimitedCertificate = "limited-certificate"
)

// tokenProof returns the proof of a token. The kinds have different hash functions, so that no edit
// of a line turns one into the other.
func tokenProof(kind, token string) proof {
	sum := sha256.Sum256
	if kind == kindLimitedToken {
		sum = sha512.Sum512_256
	}
	hash := sum([]byte(token))
	return proof{kind, string(hash[:])}
}

// Empty reports whether the file grants nothing to anybody.
func (f *File) Empty() bool { return len(*f.current.Load()) == 0 }

// Digest returns a hash of the clients and their rights. It does not depend on comments, or on the order of lines.
func (f *File) Digest() string { return *f.digest.Load() }

func (c clients) digest() string {
	var lines []string
	for p, client := range c {
		var prefixes []string
		if client.Limited() {
			for _, prefix := range client.limits.prefixes {
				prefixes = append(prefixes, prefix.String())
			}
		}
		slices.Sort(prefixes)
		lines = append(lines, fmt.Sprintf("%s %s %q %s", client.Name, client.Right, p, slices.Compact(prefixes)))
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n"))))
}

// ByToken returns the client to which a token belongs.
//
// The lookup may take a different time for different hashes. That reveals nothing of use: no
// client can choose the hash of the token that it sends, and a hash does not lead to its token.
func (f *File) ByToken(token string) (Client, bool) {
	if c, ok := f.find(tokenProof(kindToken, token)); ok {
		return c, true
	}
	return f.find(tokenProof(kindLimitedToken, token))
}

// ByCertificate returns the client whose verified certificate contains that name.
func (f *File) ByCertificate(name string) (Client, bool) {
	return f.find(proof{kindCertificate, name})
}

// ByLimitedCertificate does the same for the certificate of a limited client.
func (f *File) ByLimitedCertificate(name string) (Client, bool) {
	return f.find(proof{kindLimitedCertificate, name})
}

func (f *File) find(p proof) (Client, bool) {
	c, ok := (*f.current.Load())[p]
	return c, ok
}
