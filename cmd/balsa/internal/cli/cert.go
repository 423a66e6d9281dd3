package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"balsa/cmd/internal/shell"
	"balsa/rpc/certs"
)

func newCert() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "cert",
		SuggestFor: []string{"certs", "certificate", "tls", "tls ca create", "tls cert create"},
		Short:      "Create the certificates of a secure cluster",
		GroupID:    groupServer,
		Long: `Create the certificates with which nodes and clients prove who they are. A node that
starts with --certs-dir encrypts all traffic, and accepts other nodes only if the CA of the
cluster has signed their certificates.

Run these commands on a machine of your own, not on a node: an attacker who steals the file
ca.key can create certificates, and so become a member of the cluster.

Certificates of nodes and clients are valid for two years. To renew one, delete the file that
ends with .crt and repeat the command. Copy the new one to its machine. Nodes and running
commands reload it within a few seconds.`,
		Example: `  balsa cert ca
  balsa cert node 1 10.0.0.1 db1.example.com
  balsa cert client alice
  balsa serve --id 1 --rpc-addr 127.0.0.1:21001 --api-addr 127.0.0.1:3001 --certs-dir certs/node1`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usageErrorf(cmd, "unknown command %q", cmd.CommandPath()+" "+args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newCertCA(), newCertNode(), newCertClient())
	return cmd
}

// addCADirFlag adds --certs-dir. It has no environment variable, because $BALSA_CERTS_DIR names
// the directory of a node or client, which contains no CA.
func addCADirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, certsDirFlag, "certs", "`directory` of the CA")
}

func certError(cmd *cobra.Command, err error) error {
	if errors.Is(err, certs.ErrInvalidName) {
		return usageErrorf(cmd, "%w", err)
	}
	return err
}

func newCertCA() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create the certificate authority of a cluster",
		Long: `Create a certificate authority (CA), which signs the certificates of one cluster, and the key
that encrypts gossip.`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := certs.CreateCA(dir); err != nil {
				return err
			}
			next := []string{"balsa", "cert", "node", "1", "10.0.0.1", "db1.example.com"}
			if cmd.Flags().Changed(certsDirFlag) {
				next = append(next, "--"+certsDirFlag, dir)
			}
			fmt.Fprintf(cmd.OutOrStdout(), `Created a CA in %s: ca.crt, ca.key and gossip.key.
Keep ca.key secret, and do not copy it to the nodes.

Next, create a certificate for each node, with the addresses that clients use:
  %s
`, dir, shell.Command(next...))
			return nil
		},
	}
	addCADirFlag(cmd, &dir)
	return cmd
}

func newCertNode() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "node ID [HOST]...",
		Short: "Create the certificate of a node",
		Long: `Create a directory with all files that a node needs for --certs-dir. ID is the --id of the
node. HOST is a host name or IP address at which clients reach it; localhost and its
addresses are always included.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageErrorf(cmd, "%s takes a node ID and the hosts at which clients reach the node", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := nodeID(cmd, args[0])
			if err != nil {
				return err
			}
			created, err := certs.CreateNode(dir, id, args[1:])
			if err != nil {
				return certError(cmd, err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), `Created %s.

Next, copy this directory to the machine of node %d, and start the node with its path:
  %s
`, created, id, shell.Command("--"+certsDirFlag, created))
			return nil
		},
	}
	addCADirFlag(cmd, &dir)
	return cmd
}

func newCertClient() *cobra.Command {
	var dir string
	var limited bool
	cmd := &cobra.Command{
		Use:   "client NAME",
		Short: "Create the certificate of a client",
		Long: `Create a directory with all files that a client needs for --certs-dir. The certificate takes
the place of a token, if the token file of the nodes contains a line such as
"alice write certificate".`,
		Args: exactly("a name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			create, proof := certs.CreateClient, "certificate"
			if limited {
				create, proof = certs.CreateLimitedClient, fmt.Sprintf("limited-certificate %q", args[0]+"/")
			}
			_, err := os.Stat(filepath.Join(dir, args[0], "client.key"))
			isRenewal := err == nil
			created, err := create(dir, args[0])
			if err != nil {
				return certError(cmd, err)
			}
			// After a renewal without --limited, the line below would give a limited client all keys.
			if isRenewal {
				fmt.Fprintf(cmd.OutOrStdout(), "Renewed %s. Copy it to the client's machine.\n", filepath.Join(created, "client.crt"))
				if !limited {
					fmt.Fprintln(cmd.OutOrStdout(), "If the client is limited to prefixes, delete the file again, and repeat the command with --limited.")
				}
				return nil
			}
			fmt.Fprintf(cmd.OutOrStdout(), `Created %s.

Next, add the client to the token file of each node, with the right that it needs:
  %s write %s
Copy the directory to the machine of the client, and use it there:
  %s
`, created, args[0], proof, shell.Command("balsa", "status", "--"+certsDirFlag, created))
			return nil
		},
	}
	addCADirFlag(cmd, &dir)
	cmd.Flags().BoolVar(&limited, "limited", false, "for a client that is limited to prefixes: see balsa token")
	return cmd
}
