package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/lab/instrument"
	"balsa/raft/platform"
)

// attempt is a student's folder of an exercise. Its code goes into the page's simulator. The
// recorded lessons keep the real code.
type attempt struct {
	root, folder string
	// dir contains the page.
	dir string
	// recorded is set if the code is a program, whose answers the simulator replays.
	recorded bool

	mu sync.Mutex
	// built is the checksum of the files in the simulator.
	built [sha256.Size]byte
}

// buildAttempt is like build, for the folder of an exercise.
func buildAttempt(ctx context.Context, dir, folder string) (*attempt, error) {
	if _, err := os.Stat(folder); err != nil {
		return nil, fmt.Errorf("there is no folder %s: begin with \"balsa exercise start %s\"", folder, filepath.Base(folder))
	}
	root, err := moduleRoot(ctx)
	if err != nil {
		return nil, err
	}
	if folder, err = filepath.Abs(folder); err != nil {
		return nil, err
	}
	p, err := program.Find(root, folder)
	if err != nil {
		return nil, err
	}
	a := &attempt{root: root, folder: folder, dir: dir, recorded: p != nil}
	if err := a.update(ctx); err != nil { // first, because the student's code may not compile
		return nil, err
	}
	err = withOverlay(root, instrument.Build{Core: true}, func(overlay string) error { return buildPage(ctx, root, dir, overlay) })
	if err != nil {
		return nil, err
	}
	return a, writeFile(filepath.Join(dir, "welcome.js"), nil) // a student has come for the lab, not for chapter 0
}

// update builds the simulator, unless the student's files are unchanged.
func (a *attempt) update(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	sum, err := a.checksum()
	if err != nil || sum == a.built {
		return err
	}
	err = withOverlay(a.root, a.code(), func(overlay string) error {
		return buildSimulator(ctx, a.root, a.dir, overlay, filepath.Base(a.folder), a.recorded)
	})
	if err != nil && a.code().Copies != nil {
		err = fmt.Errorf("%w\nIf you have updated balsa, first run \"balsa exercise check %s\"", err, filepath.Base(a.folder))
	}
	if err != nil {
		return fmt.Errorf("cannot build the lab with %s: %w", a.folder, err)
	}
	a.built = sum
	return nil
}

// code tells a repair exercise, whose overlay.json names the file to repair, from
// the course.
func (a *attempt) code() instrument.Build {
	if a.recorded {
		return instrument.Build{}
	}
	text, _ := platform.ReadText(filepath.Join(a.folder, "overlay.json"))
	var overlay struct{ Replace map[string]string }
	if json.Unmarshal(text, &overlay) != nil {
		return instrument.Build{Server: a.folder}
	}
	for file := range overlay.Replace {
		overlay.Replace[file] = filepath.Join(a.folder, filepath.FromSlash(file))
	}
	return instrument.Build{Core: true, Copies: overlay.Replace}
}

func (a *attempt) checksum() (sum [sha256.Size]byte, err error) {
	files, hash := os.DirFS(a.folder), sha256.New()
	err = fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || entry.Name()[0] == '.' {
			return err
		}
		text, err := fs.ReadFile(files, path)
		fmt.Fprintf(hash, "%q %q\n", path, text)
		return err
	})
	return [sha256.Size]byte(hash.Sum(nil)), err
}

// rebuilding serves the page with the student's current code. Otherwise a link from a later
// check would show a run of older code.
func (a *attempt) rebuilding(ctx context.Context, files http.Handler) http.Handler {
	answers := http.NewCrossOriginProtection().Handler(http.HandlerFunc(a.serveAnswers))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.recorded && r.Method == http.MethodPost && r.URL.Path == "/answers" {
			answers.ServeHTTP(w, r)
			return
		}
		if r.URL.Path == "/lab.wasm" {
			w.Header().Set("Cache-Control", "no-store")
			r.Header.Del("If-Modified-Since")
			if err := a.update(ctx); err != nil {
				fmt.Fprintln(os.Stderr, "lab:", err)
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
		files.ServeHTTP(w, r)
	})
}
