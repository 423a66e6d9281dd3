package instrument

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"balsa/raft/platform"
)

// readServer returns the texts of a student's Go files by name, without the tests.
func readServer(folder string) (map[string]string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	texts := map[string]string{}
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || name[0] == '.' || name[0] == '_' { // like the go command
			continue
		}
		text, err := platform.ReadText(filepath.Join(folder, name))
		if err != nil {
			return nil, err
		}
		texts[name] = string(text)
	}
	importThisModule(texts)
	return texts, nil
}

var courseImport = regexp.MustCompile(`"([\w./-]+)/raft/course"`)

// importThisModule rewrites the imports of a server that was started with another copy of balsa. The archive and the
// published repository of one release have different module paths. Package course tells such a copy from other Rafts.
func importThisModule(texts map[string]string) {
	var pairs []string
	for _, text := range texts {
		for _, m := range courseImport.FindAllStringSubmatch(text, -1) {
			pairs = append(pairs, m[0], `"balsa/raft/course"`, `"`+m[1]+`/raft"`, `"balsa/raft"`)
		}
	}
	imports := strings.NewReplacer(pairs...)
	for name, text := range texts {
		texts[name] = imports.Replace(text)
	}
}
