package platform

import (
	"path/filepath"
	"regexp"
)

var strayName = regexp.MustCompile(`(?i)^[.#]|(~|\.bak|\.orig|\.rej|\.tmp|:Zone\.Identifier)$|^(Thumbs\.db|desktop\.ini|Icon\r)$`)

// IsStray reports whether a file is hidden, or is one of those that file managers and editors leave in
// a folder, such as Thumbs.db or a backup copy. Code that lists a folder should ignore it.
func IsStray(path string) bool { return strayName.MatchString(filepath.Base(path)) }
