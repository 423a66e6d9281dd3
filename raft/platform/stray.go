package platform

import (
	"path/filepath"
	"slices"
	"strings"
)

// IsStray reports whether a file is hidden, or is one of those that file managers and editors leave in
// a folder, such as Thumbs.db or a backup copy. Code that lists a folder should ignore it.
func IsStray(path string) bool {
	name := strings.ToLower(filepath.Base(path))
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(name, suffix) }
	return name[0] == '.' || name[0] == '#' || name == "thumbs.db" || name == "desktop.ini" || name == "icon\r" ||
		slices.ContainsFunc([]string{"~", ".bak", ".orig", ".rej", ".tmp", ":zone.identifier"}, hasSuffix)
}
