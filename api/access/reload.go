package access

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// IgnoredError means that the file has taken effect, including all revocations, but that some of its lines grant
// nothing. After any other error, the clients are unchanged.
type IgnoredError struct{ error }

// Open reads a token file, which other users must not be able to write. After an [IgnoredError], the file is open.
func Open(path string) (*File, error) {
	f := &File{path: path}
	return f, f.Reload()
}

// Reload reads the file again. It must not overlap with another reload.
func (f *File) Reload() error {
	read, err := readFile(f.path)
	if err != nil {
		return err
	}
	return f.use(read)
}

const (
	// copyTime is how long a copy may stall before the part that has arrived counts as the whole file.
	copyTime = 2 * time.Second
	// copyPause is the time between two reads of a file that may be incomplete.
	copyPause = 50 * time.Millisecond
)

// ReloadWhenComplete is like [File.Reload], for a file that someone may be copying. Such a file lacks its end, so its
// last clients seem to be revoked. If the line of the last client is missing, this therefore waits until the line is
// back, or until the file has stopped growing.
func (f *File) ReloadWhenComplete(ctx context.Context) error {
	f.reloading.Store(true)
	defer f.reloading.Store(false)
	longest, grown := 0, time.Now()
	for {
		read, err := readFile(f.path)
		if err != nil {
			return err
		}
		if read.size > longest {
			longest = read.size
			grown = time.Now()
		}
		if f.lastLine == "" || slices.Contains(read.lines, f.lastLine) || time.Since(grown) >= copyTime {
			return f.use(read)
		}
		select {
		case <-time.After(copyPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// IsReloading reports whether [File.ReloadWhenComplete] runs, so that the clients may be about to change.
func (f *File) IsReloading() bool { return f.reloading.Load() }

// use replaces the clients with those in the file.
func (f *File) use(read content) error {
	problem := read.invalid
	if read.writable != nil {
		current := f.current.Load()
		if current == nil { // Open has nothing that it could trust
			return read.writable
		}
		read.clients = current.intersect(read.clients)
		problem = fmt.Errorf("%w; until then, the file can only revoke rights", read.writable)
		if read.invalid != nil {
			problem = fmt.Errorf("%w; %w", problem, read.invalid)
		}
	}
	f.current.Store(&read.clients)
	f.digest.Store(new(read.clients.digest()))
	f.lastLine = ""
	if len(read.lines) > 0 {
		f.lastLine = read.lines[len(read.lines)-1]
	}
	if problem != nil {
		return IgnoredError{problem}
	}
	return nil
}

// intersect returns the rights that both c and other grant. The names are those in c, because a client owns the
// sessions of its name.
func (c clients) intersect(other clients) clients {
	both := clients{}
	for p, client := range c {
		listed, ok := other[p]
		if ok && client.Limited() { // then so is listed: it has the same kind of proof
			client.limits, ok = client.limits.intersect(listed.limits)
		}
		if ok {
			client.Right = min(client.Right, listed.Right)
			both[p] = client
		}
	}
	return both
}
