// Package certs creates and reads the certificates with which nodes and clients prove who they are. It is
// public for use in your own programs.
//
// Each cluster has a certificate authority (CA) of its own. Its directory looks like this:
//
//	certs/ca.crt, ca.key       the CA; the key stays with the operator
//	certs/gossip.key           the key for gossip: see package gossip
//	certs/node1/               all that node 1 needs: ca.crt, node.crt, node.key, gossip.key
//	certs/alice/               all that the client alice needs: ca.crt, client.crt, client.key
//
// The operator copies a subdirectory to the machine that needs it. The flag --certs-dir names it.
// [Files] also names files from another CA, and a [Reloader] notices when they are renewed.
package certs
