package cli

import (
	"github.com/spf13/pflag"

	"balsa/rpc/certs"
)

// The flags for certificates that are not in the layout of --certs-dir.
const (
	caFileFlag   = "ca-file"
	certFileFlag = "cert-file"
	keyFileFlag  = "key-file"
)

// addCertificateFlags adds the flags for single files. owner is "node" or "client".
func addCertificateFlags(flags *pflag.FlagSet, ca, cert, key *string, owner string) {
	flags.StringVar(ca, caFileFlag, "", "`file` with the trusted CAs, in place of ca.crt in --certs-dir; switches on TLS")
	flags.StringVar(cert, certFileFlag, "", "`file` with the certificate of this "+owner+" and its chain, in place of "+owner+".crt in --certs-dir")
	flags.StringVar(key, keyFileFlag, "", "`file` with the private key of this "+owner+", in place of "+owner+".key in --certs-dir")
}

// pathFlag is a flag that names a file or a directory, with its value.
type pathFlag struct{ name, path string }

// certificateFlags returns the flags that set files.
func certificateFlags(files certs.Files) []pathFlag {
	return []pathFlag{{certsDirFlag, files.Dir}, {caFileFlag, files.CA}, {certFileFlag, files.Cert}, {keyFileFlag, files.Key}}
}
