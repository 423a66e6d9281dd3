package torture

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"balsa/api/torture/internal/volatile"
)

// unsynced collects what the nodes had not synced when they lost power. The paths are relative to
// {dir}, and so are usually the same on all nodes.
type unsynced struct {
	lost    fileNames // the files that lost data
	omitted [volatile.NeverSynced + 1]fileNames
}

func (u *unsynced) add(loss volatile.Loss, omissions []volatile.Omission) {
	for _, path := range loss.Files {
		u.lost.add(path)
	}
	for _, o := range omissions {
		u.omitted[o.Kind].add(o.Path)
	}
}

// reservations describes the omitted syncs. They are no violation, because the disk keeps these
// changes, and because the store may not need them.
func (u *unsynced) reservations() (all []reservation) {
	var changes []string
	for kind, change := range []string{volatile.Created: "the creation of", volatile.Renamed: "the rename to", volatile.Deleted: "the deletion of"} {
		if names := u.omitted[kind]; len(names.examples) > 0 {
			changes = append(changes, fmt.Sprint(change, " ", names))
		}
	}
	if len(changes) > 0 {
		all = append(all, reservation{
			"no directory sync followed " + strings.Join(changes, ", or "),
			"a real loss of power can undo such a change; if the store relies on it, fsync the directory",
		})
	}
	if names := u.omitted[volatile.NeverSynced]; len(names.examples) > 0 {
		all = append(all, reservation{
			fmt.Sprint("renamed but never synced: ", names),
			"a real loss of power can leave such a file empty; if the store needs it, fsync it before the rename",
		})
	}
	return all
}

// fileNames is a short list of paths. It has only one of those that differ in their numbers, or the
// segments of a log would hide all other files.
type fileNames struct {
	examples  []string
	hasOthers bool
}

const maxFileNames = 10

var numberInName = regexp.MustCompile(`[[:xdigit:]]*\d[[:xdigit:]]*`)

func (f *fileNames) add(path string) {
	isSimilar := func(other string) bool {
		return numberInName.ReplaceAllString(other, "0") == numberInName.ReplaceAllString(path, "0")
	}
	switch {
	case slices.Contains(f.examples, path):
	case len(f.examples) == maxFileNames || slices.ContainsFunc(f.examples, isSimilar):
		f.hasOthers = true
	default:
		f.examples = append(f.examples, path)
	}
}

func (f fileNames) String() string {
	var quoted []string
	for _, path := range f.examples {
		quoted = append(quoted, fmt.Sprintf("%q", path))
	}
	if f.hasOthers {
		return strings.Join(quoted, ", ") + " and others"
	}
	return strings.Join(quoted, ", ")
}
