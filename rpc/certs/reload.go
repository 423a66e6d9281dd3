package certs

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
)

// A Reloader calls a function when files have changed. It compares their contents and modes: a time of
// modification misses a second change in the same moment, and a notification misses a symbolic link
// that is swapped further up in the path, as Kubernetes does. It is not safe for concurrent use.
type Reloader struct {
	Paths []string
	// Load reads the files. After an error, what it has must remain usable.
	Load func() error
	// Settle delays Load until two calls of Poll in a row have seen the same contents. The first half
	// of a file can be valid, too.
	Settle bool

	loaded, seen [sha256.Size]byte
}

// Reload calls Load, whether the files have changed or not.
func (r *Reloader) Reload() error {
	r.seen = digest(r.Paths)
	return r.load()
}

// Poll calls Load if the files differ from those that it has loaded last, and reports whether they
// are in use now. So it repeats a call that has failed: the mode of a file or the time may be right
// by then.
func (r *Reloader) Poll() (loaded bool, err error) {
	before := r.seen
	if r.seen = digest(r.Paths); r.seen == r.loaded || r.Settle && r.seen != before {
		return false, nil
	}
	err = r.load()
	return err == nil, err
}

func (r *Reloader) load() error {
	r.loaded = [sha256.Size]byte{} // so after an error, the return of the old files is reported, too
	err := r.Load()
	if err == nil && digest(r.Paths) == r.seen { // otherwise Load may have read other contents
		r.loaded = r.seen
	}
	return err
}

// maxCompared is more than any valid file of certificates, keys or tokens has.
const maxCompared = 4 << 20

// digest treats a file that it cannot read as empty: Load reports the error.
func digest(paths []string) [sha256.Size]byte {
	hash := sha256.New()
	for _, path := range paths {
		var size int64
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() { // a pipe would block
			fmt.Fprint(hash, info.Mode()) // Load may reject a secret that others can read
			if file, err := os.Open(path); err == nil {
				size, _ = io.CopyBuffer(hash, io.LimitReader(file, maxCompared), make([]byte, 1024))
				file.Close()
			}
		}
		fmt.Fprintf(hash, "\x00%d\x00", size)
	}
	return [sha256.Size]byte(hash.Sum(nil))
}
