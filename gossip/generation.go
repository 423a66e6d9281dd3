package gossip

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"balsa/raft/platform"
)

// maxGeneration is the highest valid generation. No node restarts so often: a higher
// number comes from a damaged file or a forged message, and a later start might not be
// able to exceed it.
const maxGeneration = 1 << 48

// NextGeneration increments the restart counter in a file of the data directory and
// returns its new value, 1 or higher, for Config.Generation. The value is on disk when
// the function returns, so it is never used twice. Call it once per start, from the
// process that has locked the data directory. If the file does not contain a valid
// number, the error asks the operator to delete it; the count then restarts at 1.
func NextGeneration(file string) (uint64, error) {
	var last uint64
	text, err := os.ReadFile(file)
	if err == nil {
		last, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
		if err != nil || last >= maxGeneration {
			return 0, fmt.Errorf("gossip: the restart counter in %s is invalid (%.40q): delete the file and start again", file, text)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("gossip: cannot update the restart counter: %w", err)
	}
	if err := replaceFile(file, strconv.FormatUint(last+1, 10)+"\n"); err != nil {
		return 0, fmt.Errorf("gossip: cannot update the restart counter: %w", err)
	}
	return last + 1, nil
}

// replaceFile writes a file atomically: after a crash, it has either the old or the new
// content.
func replaceFile(file, text string) error {
	next := file + ".next"
	f, err := os.Create(next)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(next, file); err != nil {
		return err
	}
	return platform.SyncDirectory(filepath.Dir(file))
}
