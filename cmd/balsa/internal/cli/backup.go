package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/server"
	"balsa/cmd/internal/shell"
	"balsa/kv"
	"balsa/kv/backup"
	"balsa/raft/platform"
)

func newBackup() *cobra.Command {
	var k keyCommand
	var stale bool
	var maxAge time.Duration
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save all keys in a file",
		Long: `Save all keys in a new file. It contains every write that was acknowledged before, and the
cluster continues to work meanwhile. The command prefers a node that does not lead.

The data goes to FILE.part first. It gets its name only after it was verified, so a file
with the right name is complete.

If FILE is -, the backup goes to stdout, and the result to stderr. Check the exit code: after a
failure, the output is incomplete, and balsa restore refuses it.

With --stale, the command saves the local state of one node, which may lack the latest writes.
Use it if the cluster has no leader.

With --rotate, the command then deletes the files *.backup in the directory of FILE that are
older than that. If the disk is full, it deletes the oldest ones until the new backup fits,
whatever their age. After any other failure, it deletes nothing. It always keeps the newest
intact backup, and all files that are no backups of this cluster. After balsa restore or
balsa recover, the cluster is a new one: delete the earlier backups yourself.`,
		Example: `  balsa backup monday.backup
  balsa backup tuesday.backup --rotate 30d
  balsa backup - | gzip > monday.backup.gz
  balsa restore monday.backup --id 1 --data-dir restored`,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == standardStream && isTerminal(cmd.OutOrStdout()) {
				return usageErrorf(cmd, "a backup is not text, and stdout is a terminal: redirect it, or name a file")
			}
			rotates := cmd.Flags().Changed("rotate")
			if rotates && maxAge <= 0 {
				return usageErrorf(cmd, "invalid --rotate %v: want an age such as 30d", maxAge)
			}
			if rotates && !strings.HasSuffix(args[0], backupSuffix) {
				return usageErrorf(cmd, "--rotate finds backups by their names: choose a FILE that ends with %s", backupSuffix)
			}
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			s := backupSaver{download: c.Backup}
			if stale {
				s.download = c.StaleBackup
			}
			result := cmd.OutOrStdout()
			stop := startProgress(cmd, func() string { return "received: " + roundedSize(s.received.Load()) })
			save := func() error {
				return createFile(args[0], func(file *os.File) error { return s.toFile(cmd.Context(), file) })
			}
			switch {
			case args[0] == standardStream:
				result = cmd.ErrOrStderr()
				err = s.toStream(cmd.Context(), cmd.OutOrStdout())
			case rotates:
				// If the disk has no room for an empty file, no download tells the ID of the cluster.
				var seen wire.Overview
				if seen, err = k.overview(cmd.Context(), cmd); err == nil {
					cluster := func() string { return cmp.Or(c.ClusterID(), seen.ClusterID) }
					err = rotation{file: args[0], cluster: cluster, maxAge: maxAge, log: cmd.ErrOrStderr()}.around(save)
				}
			default:
				err = save()
			}
			stop()
			if err != nil && cmd.Context().Err() != nil {
				return fmt.Errorf("this command was interrupted before the backup was complete (%w)", err)
			}
			if e, ok := errors.AsType[*client.Error](err); ok && (errors.Is(e.Cause, io.EOF) || errors.Is(e.Cause, io.ErrUnexpectedEOF)) {
				return fmt.Errorf("%w; the node has stopped, or cannot read its data: %s shows the cause", err, k.connection.command("status"))
			}
			if err != nil {
				return k.connection.withAdvice(err)
			}
			if k.output == outputJSON {
				return printJSON(result, inspectedBackup(s.contents))
			}
			_, err = fmt.Fprintf(result, "ok, revision %d\n", s.contents.Revision)
			return err
		},
	}
	addStaleFlag(cmd.Flags(), &stale)
	k.addFlags(cmd)
	// The flag has no environment variable, which would make every backup in that shell delete files.
	cmd.Flags().DurationVar(&maxAge, "rotate", 0, "delete the backups beside FILE that have this `age`, such as 30d, and younger ones if the disk is full")
	return cmd
}

const partSuffix = ".part"

// createFile creates a file atomically: it gets its name when write has succeeded and the
// data is on disk. An existing file is never replaced, because it may be the only good backup.
func createFile(name string, write func(*os.File) error) error {
	if _, err := os.Lstat(name); err == nil {
		return fmt.Errorf("%s exists already: choose another name", name)
	}
	part := name + partSuffix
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

// backupSaver downloads a backup and verifies it.
type backupSaver struct {
	download func(context.Context, func(io.Reader) error) error
	received atomic.Uint64
	contents kv.BackupContents
}

// toFile begins again if a node fails. It verifies the file, not the download.
func (s *backupSaver) toFile(ctx context.Context, file *os.File) error {
	return s.download(ctx, func(data io.Reader) (err error) {
		if err := errors.Join(file.Truncate(0), rewind(file)); err != nil {
			return err
		}
		if _, err := io.Copy(file, s.count(data)); err != nil {
			return err
		}
		if err := rewind(file); err != nil {
			return err
		}
		s.contents, err = kv.VerifyBackup(file)
		return err
	})
}

// toStream cannot take back its output, so another node can take over only before the first byte.
func (s *backupSaver) toStream(ctx context.Context, out io.Writer) error {
	return s.download(ctx, func(data io.Reader) (err error) {
		if s.received.Load() > 0 {
			return errors.New("a node has failed during the backup, so the output is incomplete: run the command again")
		}
		s.contents, err = kv.VerifyBackup(io.TeeReader(s.count(data), out))
		return err
	})
}

func (s *backupSaver) count(data io.Reader) io.Reader {
	s.received.Store(0)
	return readerFunc(func(p []byte) (int, error) {
		n, err := data.Read(p)
		s.received.Add(uint64(n))
		return n, err
	})
}

func rewind(file *os.File) error {
	_, err := file.Seek(0, io.SeekStart)
	return err
}

const backupFileHelp = "The backup may be compressed with gzip. If FILE is -, it is read from stdin."

func newInspect() *cobra.Command {
	var output outputFormat
	cmd := &cobra.Command{
		Use:     "inspect FILE",
		Short:   "Verify a backup and describe its contents",
		GroupID: groupClient,
		Long: `Verify a backup completely, and print its revision, its numbers of keys and sessions, and
the largest prefixes: groups of keys that are equal up to the first slash.

` + backupFileHelp,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, err := openInput(cmd, args[0])
			if err != nil {
				return err
			}
			defer in.close()
			stop := startProgress(cmd, func() string { return in.progress("") })
			contents, err := kv.VerifyBackup(in)
			stop()
			if err != nil {
				return fmt.Errorf("%s: %w", in.name, err)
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

const replaceWithBackupAdvice = `To replace the old cluster, STOP ALL ITS NODES, and restore on one node only.
Rename the old data directories, which may have writes that the backup lacks.`

func newRestore() *cobra.Command {
	var node offlineNode
	cmd := &cobra.Command{
		Use:     "restore FILE",
		Short:   "Create a new cluster from a backup",
		GroupID: groupServer,
		Long: `Create the data directory of a node from which a new cluster begins, with the contents of a
backup.

` + nextSteps(replaceWithBackupAdvice, "ID") + `

All keys are restored. Those that expire get new revisions, and their whole ttl again. Nobody
holds their sessions, so locks stay taken until that time has passed.

` + backupFileHelp + "\n\n" + revisionsHelp,
		Example: `  balsa restore monday.backup --id 1 --data-dir restored
  balsa serve --id 1 --data-dir restored --rpc-addr 127.0.0.1:21001 --api-addr 127.0.0.1:3001`,
		Args: exactly("a file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, err := node.config(cmd)
			if err != nil {
				return err
			}
			in, err := openInputTwice(cmd, args[0])
			if err != nil {
				return err
			}
			defer in.close()
			stop := startProgress(cmd, func() string { return in.progress("restoring") })
			contents, cluster, err := server.Restore(cfg, in)
			stop()
			if err != nil {
				return fmt.Errorf("restoring %s: %w", in.name, err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "RESTORED: node %d has all keys as of revision %d,\n"+
				"for the new cluster %s.\n"+
				"Start it with: balsa serve --id %[1]d --data-dir %[4]s --rpc-addr ADDRESS\n\n%s\n",
				cfg.ID, contents.Revision, cluster, shell.Command(cfg.DataDir),
				nextSteps(replaceWithBackupAdvice, fmt.Sprint(uint64(cfg.ID))))
			return err
		},
	}
	node.addFlags(cmd.Flags())
	fromEnvironment(cmd, "restore")
	return cmd
}
