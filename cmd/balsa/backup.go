package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/server"
	"balsa/cmd/internal/shell"
	"balsa/kv"
	"balsa/kv/backup"
	"balsa/raft/platform"
)

func newBackup() *cobra.Command {
	var k keyCommand
	var stale bool
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save all keys in a file",
		Long: `Save all keys in a new file. It contains every write that was acknowledged before, and the
cluster continues to work meanwhile. The command prefers a node that does not lead.

The data goes to FILE.part first. It gets its name only after it was verified, so a file
with the right name is complete.

With --stale, the command saves the local state of one node, which may lack the latest writes.
Use it if the cluster has no leader.`,
		Example: `  balsa backup monday.backup
  balsa restore monday.backup --id 1 --data-dir restored`,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			var contents kv.BackupContents
			download := c.Backup
			if stale {
				download = c.StaleBackup
			}
			err = createFile(args[0], func(file *os.File) error {
				return download(cmd.Context(), func(data io.Reader) error {
					contents, err = saveBackup(file, data)
					return err
				})
			})
			if e, ok := errors.AsType[*client.Error](err); ok && (errors.Is(e.Cause, io.EOF) || errors.Is(e.Cause, io.ErrUnexpectedEOF)) {
				return fmt.Errorf("%w; the node has stopped, or cannot read its data: %s shows the cause", err, k.connection.command("status"))
			}
			if err != nil {
				return k.connection.withAdvice(err)
			}
			if k.output == outputJSON {
				return printJSON(cmd.OutOrStdout(), inspectedBackup(contents))
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "ok, revision %d\n", contents.Revision)
			return err
		},
	}
	addStaleFlag(cmd.Flags(), &stale)
	k.addFlags(cmd)
	return cmd
}

// createFile creates a file atomically: it gets its name when write has succeeded and the
// data is on disk. An existing file is never replaced, because it may be the only good backup.
func createFile(name string, write func(*os.File) error) error {
	if _, err := os.Lstat(name); err == nil {
		return fmt.Errorf("%s exists already: choose another name", name)
	}
	part := name + ".part"
	file, err := os.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists already: another command is writing it, or was interrupted; in that case, delete it", part)
	}
	if err != nil {
		return err
	}
	err = write(file)
	if err == nil {
		err = file.Sync()
	}
	err = errors.Join(err, file.Close())
	if err == nil {
		err = os.Rename(part, name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part))
	}
	return platform.SyncDirectory(filepath.Dir(name))
}

// saveBackup replaces the contents of the file by data, and verifies them.
func saveBackup(file *os.File, data io.Reader) (kv.BackupContents, error) {
	if err := errors.Join(file.Truncate(0), rewind(file)); err != nil {
		return kv.BackupContents{}, err
	}
	if _, err := io.Copy(file, data); err != nil {
		return kv.BackupContents{}, err
	}
	if err := rewind(file); err != nil {
		return kv.BackupContents{}, err
	}
	return kv.VerifyBackup(file)
}

func rewind(file *os.File) error {
	_, err := file.Seek(0, io.SeekStart)
	return err
}

func newInspect() *cobra.Command {
	var output outputFormat
	cmd := &cobra.Command{
		Use:     "inspect FILE",
		Short:   "Verify a backup and describe its contents",
		GroupID: groupClient,
		Long: `Verify a backup completely, and print its revision, its numbers of keys and sessions, and
the largest prefixes: groups of keys that are equal up to the first slash.`,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			contents, err := kv.VerifyBackup(file)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			if output == outputJSON {
				return printJSON(cmd.OutOrStdout(), inspectedBackup(contents))
			}
			return printBackup(cmd.OutOrStdout(), contents)
		},
	}
	addOutputFlag(cmd.Flags(), &output)
	fromEnvironment(cmd, "")
	return cmd
}

func printBackup(w io.Writer, c kv.BackupContents) error {
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintf(t, "cluster\t%s\nrevision\t%d\ntime\t%s\nprogram\tbalsa %s\nkeys\t%d\nsize\t%s\nsessions\t%d\n",
		c.Cluster, c.Revision, c.Time.Format(time.RFC3339), c.Program, c.Keys, roundedSize(c.Bytes), c.Sessions)
	if len(c.Prefixes) > 0 {
		fmt.Fprint(t, "\nPREFIX\tKEYS\tSIZE\n")
	}
	for _, p := range c.Prefixes {
		prefix := "(none)"
		if len(p.Prefix) > 0 {
			prefix = fmt.Sprintf("%q", p.Prefix)
		}
		fmt.Fprintf(t, "%s\t%d\t%s\n", prefix, p.Keys, roundedSize(p.Bytes))
	}
	return t.Flush()
}

// inspected is the description of a backup in JSON.
type inspected struct {
	backup.Header
	Keys     uint64            `json:"keys"`
	Bytes    uint64            `json:"bytes"`
	Sessions uint64            `json:"sessions"`
	Prefixes []inspectedPrefix `json:"prefixes"`
}

// inspectedPrefix has its prefix in Base64 if it is not valid UTF-8. For the keys without a
// slash, the prefix is empty.
type inspectedPrefix struct {
	Prefix *string `json:"prefix,omitempty"`
	Base64 []byte  `json:"prefix_base64,omitempty"`
	Keys   uint64  `json:"keys"`
	Bytes  uint64  `json:"bytes"`
}

func inspectedBackup(c kv.BackupContents) inspected {
	result := inspected{Header: c.Header, Keys: c.Keys, Bytes: c.Bytes, Sessions: c.Sessions, Prefixes: []inspectedPrefix{}}
	for _, p := range c.Prefixes {
		prefix := inspectedPrefix{Keys: p.Keys, Bytes: p.Bytes}
		if utf8.Valid(p.Prefix) {
			prefix.Prefix = new(string(p.Prefix))
		} else {
			prefix.Base64 = p.Prefix
		}
		result.Prefixes = append(result.Prefixes, prefix)
	}
	return result
}

func newRestore() *cobra.Command {
	var node offlineNode
	cmd := &cobra.Command{
		Use:     "restore FILE",
		Short:   "Create a new cluster from a backup",
		GroupID: groupServer,
		Long: `Create the data directory of a node that forms a new single-node cluster with the contents of
a backup. Start the node with balsa serve, then others with empty data directories and the
gossip address of the first one as --seed-gossip-addrs.

The keys keep their revisions. Sessions end.

` + revisionsHelp,
		Example: `  balsa restore monday.backup --id 1 --data-dir restored
  balsa serve --id 1 --data-dir restored --rpc-addr 127.0.0.1:21001 --api-addr 127.0.0.1:3001`,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, err := node.config(cmd)
			if err != nil {
				return err
			}
			file, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			contents, cluster, err := server.Restore(cfg, file)
			if err != nil {
				return fmt.Errorf("restoring %s: %w", args[0], err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "RESTORED: node %d now forms the new cluster %s,\nwith all keys as of revision %d. "+
				"Start it with: balsa serve --id %d --data-dir %s --rpc-addr ADDRESS\n", cfg.ID, cluster, contents.Revision, cfg.ID, shell.Command(cfg.DataDir))
			return err
		},
	}
	node.addFlags(cmd.Flags())
	fromEnvironment(cmd, "restore")
	return cmd
}
