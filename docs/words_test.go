package docs_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// privateWords are words that this project once used for things that have a name in the
// field. A reader cannot look them up. The test finds them inside of identifiers, too.
var privateWords = map[string]string{
	"attest":    "sync the marker",
	"door":      "the HTTP API, a handler",
	"errand":    "a task",
	"founder":   "a node that bootstraps the cluster",
	"hardship":  "a remaining fault",
	"newcomer":  "a new node",
	"patience":  "a timeout",
	"pledge":    "the log that a disk has lost",
	"rumour":    "a broadcast",
	"stranger":  "an unknown peer",
	"testimony": "the marker's state",
	"tormentor": "a test run",
	"witness":   "the tail marker; in Raft, a witness is a replica that votes without holding data",
}

// allowedWords lists the files that may contain a private word, and why.
var allowedWords = map[string]string{
	"docs/words_test.go":       "lists the words",
	"docs/upgrading.md":        "lists former names",
	"go.sum":                   "checksums can contain any letters",
	"raft/logstore/upgrade.go": "has the former name of a file",
}

func TestPrivateWordsStayOut(t *testing.T) {
	var words []string
	for word := range privateWords {
		words = append(words, word)
	}
	pattern := regexp.MustCompile("(?i)" + strings.Join(words, "|"))
	read := 0
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := filepath.ToSlash(strings.TrimPrefix(path, "../"))
		if d.IsDir() {
			if name == ".git" || strings.HasSuffix(name, "/testdata/fuzz") {
				return filepath.SkipDir
			}
			return nil
		}
		if strings.HasPrefix(d.Name(), "deprecated") || strings.HasPrefix(name, "linearizability_test/compat/") {
			return nil // they contain the names of earlier releases
		}
		text, err := os.ReadFile(path)
		if err != nil || allowedWords[name] != "" || bytes.IndexByte(text, 0) >= 0 { // a zero byte: a binary
			return err
		}
		read++
		lower := strings.ToLower(string(text)) // much faster than the pattern
		if !slices.ContainsFunc(words, func(word string) bool { return strings.Contains(lower, word) }) {
			return nil
		}
		for i, line := range strings.Split(string(text), "\n") {
			for _, word := range pattern.FindAllString(line, -1) {
				t.Errorf("%s:%d: %q is a private word; write %s", name, i+1, word, privateWords[strings.ToLower(word)])
			}
		}
		return nil
	})
	if err != nil || read < 300 {
		t.Errorf("read %d files: %v", read, err)
	}
}
