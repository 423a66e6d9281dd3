package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"balsa/gossip"
	"balsa/raft"
)

// The backup of a replica, with little-endian integers:
//
//	21 bytes  "balsa replica backup\n"
//	 4        the version of the format: 1
//	16        the ID of the cluster
//	16        the term and the index of the last applied entry
//	 1        n
//	 n        the name of the cluster
//	 any      the result of MarshalBinary
//	32        the SHA-256 of all bytes before it
//
// Later versions must keep the first two fields and the last one.
const (
	backupMagic   = "balsa replica backup\n"
	backupVersion = 1
)

// backupHeader has the fields between the first one and the name.
type backupHeader struct {
	Version    uint32
	Cluster    gossip.UUID
	Last       raft.EntryID
	NameLength uint8
}

// Backup writes the state of the machine to w, for [Restore]. Like Read, it needs a majority, and
// includes every command that was acknowledged before the call. Reads and writes on this node wait
// during MarshalBinary, but not for w. ctx does not interrupt a call of w.Write.
//
// After an error, w may have received a part of the backup, which Restore rejects.
func (r *Replica) Backup(ctx context.Context, w io.Writer) error {
	if err := r.Read(ctx, func() {}); err != nil {
		return err
	}
	last, state, err := r.state.Marshal(ctx)
	if err != nil {
		return err
	}
	name, cluster := r.server.cfg.Gossip.Cluster, r.log.Identity().ClusterID
	header, err := binary.Append([]byte(backupMagic), binary.LittleEndian, backupHeader{backupVersion, cluster, last, uint8(len(name))})
	if err != nil {
		return err
	}
	sum := sha256.New()
	parts := io.MultiReader(bytes.NewReader(append(header, name...)), bytes.NewReader(state[len(cluster):])) // see clusterMachine
	if _, err = io.Copy(io.MultiWriter(w, sum), parts); err == nil {
		_, err = w.Write(sum.Sum(nil))
	}
	if err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	return nil
}

// backup is the content of a backup.
type backup struct {
	backupHeader
	name  string
	state []byte
}

// readBackup reads and verifies a backup. The error wraps [raft.ErrCorrupt] if the file is damaged or
// is not a backup.
func readBackup(file string) (b backup, err error) {
	f, err := os.Open(file)
	if err != nil {
		return b, err
	}
	defer f.Close()
	// A wrong file may be huge, so look at its beginning first.
	var content bytes.Buffer
	if _, err := io.CopyN(&content, f, int64(len(backupMagic))); err != nil && err != io.EOF {
		return b, err
	}
	if content.String() != backupMagic {
		return b, damagedError(describeOtherFile(content.Bytes()))
	}
	if _, err := content.ReadFrom(f); err != nil {
		return b, err
	}
	data := content.Bytes()
	end := len(data) - sha256.Size
	if end < len(backupMagic)+4 || sha256.Sum256(data[:end]) != [sha256.Size]byte(data[end:]) {
		return b, damagedError("it is truncated or damaged, because its checksum does not match: use another copy, or another backup")
	}
	data = data[len(backupMagic):end]
	if version := binary.LittleEndian.Uint32(data); version != backupVersion {
		return b, fmt.Errorf("its format has version %d, and this program knows only version %d: use the newer program", version, backupVersion)
	}
	n, err := binary.Decode(data, binary.LittleEndian, &b.backupHeader)
	if err != nil || n+int(b.NameLength) > len(data) || b.Last.Index == 0 {
		return b, damagedError("its header is invalid: use another backup")
	}
	data = data[n:]
	b.name, b.state = string(data[:b.NameLength]), data[b.NameLength:]
	return b, nil
}

// describeOtherFile explains a file that does not begin as a backup does.
func describeOtherFile(beginning []byte) string {
	switch has := func(prefix string) bool { return bytes.HasPrefix(beginning, []byte(prefix)) }; {
	case bytes.HasPrefix([]byte(backupMagic), beginning):
		return "it is empty or truncated: use another backup"
	case has("balsa backup "):
		return "it is the backup of a key-value store, not of a replica"
	case has("balsa-snapshot"):
		return "it is the snapshot in a data directory: pass that directory"
	}
	return "it is not a backup of a replica: pass a file exactly as Replica.Backup has written it, neither compressed nor converted as text"
}

// damagedError is a [raft.ErrCorrupt].
type damagedError string

func (e damagedError) Error() string { return string(e) }
func (damagedError) Unwrap() error   { return raft.ErrCorrupt }
