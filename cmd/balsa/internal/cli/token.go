package cli

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"balsa/api/access"
	"balsa/cmd/internal/shell"
)

const tokenFileFlag = "token-file"

func newToken() *cobra.Command {
	t := &tokenCommand{}
	cmd := &cobra.Command{
		Use:        "token NAME RIGHT",
		SuggestFor: []string{"user", "user add", "acl", "acl token create", "auth"},
		Short:      "Create a token with which a client uses a restricted cluster",
		GroupID:    groupServer,
		Long: `Create a token for a client, and print it. This is the only time: the token file, which the
command creates or extends, contains only its hash.

RIGHT is one of these, and includes the ones before it:
  read   read and watch keys, see the state of the cluster, make backups
  write  write and delete keys
  admin  change the membership, the leader and the log level, and take profiles

With --prefix or --read-prefix, the client may use only the keys that begin with these bytes, and
only its own sessions. It can make no backups and read no metrics. A prefix must end with a slash or
another separator.

With --limited and no prefixes, the client may read /metrics and nothing else. Use that for Prometheus.

Copy the file to each node, and start the nodes with --token-file. After a change, copy it again.
To revoke a token, delete the line with the name of its client. To replace
one, create another for the same client, and delete the older line once the client uses the new token.

A client can also prove its name with a certificate from balsa cert client. --certificate adds the
line for it. For a limited client, create the certificate with --limited.`,
		Example: `  balsa token alice write --token-file tokens
  balsa token shop write --prefix shop/ --read-prefix prices/
  balsa token prometheus read --limited
  BALSA_TOKEN=$(balsa token backup read)`,
		Args: exactly("the name of a client", "a right"),
		RunE: t.run,
	}
	cmd.Flags().StringVar(&t.path, tokenFileFlag, "tokens", "`file` with the clients and their rights")
	fromEnvironment(cmd, "")
	// These have no variables: they are a part of one client's line, like its name.
	cmd.Flags().StringArrayVar(&t.prefixes, "prefix", nil, "limit the client to the keys with this `prefix`; can be repeated")
	cmd.Flags().StringArrayVar(&t.readPrefixes, "read-prefix", nil, "the same, but the client may only read the keys with this `prefix`")
	cmd.Flags().BoolVar(&t.limited, "limited", false, "limit the client even without prefixes, to reading /metrics")
	cmd.Flags().BoolVar(&t.certificate, "certificate", false, "add a line for the client's certificate, and create no token")
	return cmd
}

// tokenCommand is one run of balsa token.
type tokenCommand struct {
	path                   string
	prefixes, readPrefixes []string
	limited, certificate   bool
}

func (t *tokenCommand) run(cmd *cobra.Command, args []string) error {
	name := args[0]
	right, ok := access.ParseRight(args[1])
	if !ok {
		return usageErrorf(cmd, "invalid right %q: want read, write or admin", args[1])
	}
	var prefixes []access.Prefix
	for i, prefix := range append(t.prefixes, t.readPrefixes...) {
		if strings.HasSuffix(prefix, "*") {
			return usageErrorf(cmd, "invalid prefix %q: a prefix is no pattern, so omit the *", prefix)
		}
		last, _ := utf8.DecodeLastRuneInString(prefix)
		if unicode.In(last, unicode.Letter, unicode.Number, unicode.Mark) {
			return usageErrorf(cmd, "the prefix %q would also include %q: end it with a slash, as in %q. "+
				"To grant a single key, edit the client's line afterwards and remove the slash; "+
				"that also grants all keys that begin with this one", prefix, prefix+"0/password", prefix+"/")
		}
		prefixes = append(prefixes, access.Prefix{Bytes: prefix, ReadOnly: i >= len(t.prefixes)})
	}
	var token string
	var err error
	limited := t.limited || len(prefixes) > 0
	switch {
	case t.certificate && limited:
		err = access.AddLimitedCertificate(t.path, name, right, prefixes...)
	case t.certificate:
		err = access.AddCertificate(t.path, name, right)
	case limited:
		token, err = access.AddLimitedToken(t.path, name, right, prefixes...)
	default:
		token, err = access.AddToken(t.path, name, right)
	}
	if err != nil {
		return err
	}
	added, create := name, []string{"balsa", "cert", "client", name}
	if limited {
		added = name + ", limited to /metrics,"
		create = append(create, "--limited")
	}
	if len(prefixes) > 0 {
		added = fmt.Sprintf("%s, limited to %v,", name, prefixes)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Added %s to %s. Copy the file to each node. ", added, t.path)
	if t.certificate {
		fmt.Fprintf(cmd.ErrOrStderr(), "The client needs a certificate from: %s\n", shell.Command(create...))
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "The client needs this token in $%s:\n", envName("", tokenFlag))
	_, err = fmt.Fprintln(cmd.OutOrStdout(), token)
	return err
}
