package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	_ "embed"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"balsa/raft/platform"
)

// A reader's file must compile with the rest of package raft, which changes from release to release.
// So the check carries the reader's edit over to today's file.

// baseFile, in the folder, is the file to repair as it was before the reader's edit.
const baseFile = "raft/base.txt"

// releasedBases are the files that "start" wrote in the releases whose folders have no baseFile,
// as RULE/COMMIT.
//
//go:embed released.tar.gz
var releasedBases []byte

// update is a reader's file that comes from another version of balsa.
type update struct {
	// own is that file, and merged is today's with the same edit, or nil if they conflict.
	own, merged, today []byte
	edit               []string
}

// findUpdate returns nil if the reader's file comes from today's code. It also does for a file
// with a syntax error, which is one in any version.
func (f folder) findUpdate() (*update, error) {
	own, err := platform.ReadText(f.path(f.Mutant.File))
	if err != nil {
		return nil, err
	}
	if _, err := parser.ParseFile(token.NewFileSet(), "", own, parser.SkipObjectResolution); err != nil {
		return nil, nil
	}
	today, err := f.brokenSource(f.Root, f.Mutant)
	if err != nil {
		return nil, err
	}
	bases, err := f.earlierBases()
	if err != nil {
		return nil, err
	}
	// The file comes from the version that it differs least from.
	var found *update
	edited := newListing(own)
	least := len(describeEdit(newListing(today), edited))
	for _, base := range bases {
		if edit := describeEdit(base, edited); len(edit) < least {
			found, least = &update{own, merge(base, edited, newListing(today)), today, edit}, len(edit)
		}
	}
	return found, nil
}

func (f folder) earlierBases() (bases []listing, err error) {
	if text, err := platform.ReadText(f.path(baseFile)); err == nil {
		bases = append(bases, newListing(text))
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(releasedBases))
	if err != nil {
		return nil, err
	}
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return bases, nil
		}
		if err != nil {
			return nil, err
		}
		if path.Dir(header.Name) == f.Rule {
			text, err := io.ReadAll(archive)
			if err != nil {
				return nil, err
			}
			bases = append(bases, newListing(text))
		}
	}
}

// adopt replaces the reader's file by the merged one, and keeps a copy.
func (f folder) adopt(out io.Writer, u *update) error {
	kept, err := f.writeBeside("before-update", f.Mutant.File, u.own)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\nbalsa has changed since you started this exercise, so your edit was carried over to today's code.\nYour earlier file is now %s\n", kept)
	return errors.Join(os.WriteFile(f.path(f.Mutant.File), u.merged, 0o644), f.refresh())
}

// refresh brings the other files up to date, once the reader's file comes from today's code.
func (f folder) refresh() error {
	today, err := f.brokenSource(f.Root, f.Mutant)
	if err != nil {
		return err
	}
	base, _ := platform.ReadText(f.path(baseFile))
	run, _ := platform.ReadText(f.path("run.txt"))
	todaysRun, _ := platform.ReadText(filepath.Join(f.Root, filepath.FromSlash(f.Scenario())))
	if len(run) > 0 && !bytes.Equal(run, todaysRun) { // the reader may have experimented with it
		if _, err := f.writeBeside("before-update", "run", run); err != nil {
			return err
		}
	} else if bytes.Equal(base, today) {
		return nil
	}
	return f.writeSurroundings(today)
}

// explainUpdate returns the error for an edit that cannot be carried over.
func (f folder) explainUpdate(u *update, r *result) error {
	reason := "With today's code, your edit does not pass the checks."
	switch {
	case u.merged == nil:
		reason = "balsa has changed the same lines as you."
	case len(r.Checks) == 0:
		reason = "With today's code, your edit does not compile:\n" + r.Failure.Output
	}
	kept, unwritten := f.writeBeside("before-update", f.Mutant.File, u.own)
	fresh, err := f.writeBeside("today", f.Mutant.File, u.today)
	if err := errors.Join(unwritten, err); err != nil {
		return err
	}
	const most = 30
	if len(u.edit) > most {
		u.edit = append(u.edit[:most], "...")
	}
	return fmt.Errorf("balsa has changed since you started this exercise, and your edit cannot be carried over.\n%s\n\n"+
		"Your file and your progress are unchanged. To go on, copy today's file\n  %s\nover\n  %s\nand repeat your edit in it:\n  %s\nYour present file is also in\n  %s",
		strings.TrimSpace(reason), fresh, f.Source(), strings.Join(u.edit, "\n  "), kept)
}

// writeBeside writes a version of a file without overwriting another one, and returns its path.
func (f folder) writeBeside(prefix, file string, text []byte) (string, error) {
	name := prefix + "-" + filepath.Base(file) + ".txt"
	if other, err := os.ReadFile(f.path(name)); err == nil && !bytes.Equal(other, text) {
		return f.writeBeside(prefix+"-2", file, text)
	}
	return f.Dir + "/" + name, os.WriteFile(f.path(name), text, 0o644)
}
