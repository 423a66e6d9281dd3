package docs_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestReadmeHasTheOnlyReadingOrder(t *testing.T) {
	second := regexp.MustCompile(`(?m)^// (# )?Reading order`)
	for _, dir := range []string{"raft", "raft/node", "kv", "api", "rpc", "gossip"} {
		_, order, _ := strings.Cut(readText(t, filepath.Join("..", dir, "README.md")), "## Reading order")
		files, _ := filepath.Glob(filepath.Join("..", dir, "[^.]*.go"))
		for _, file := range files {
			name := filepath.Base(file)
			if !strings.HasSuffix(name, "_test.go") && name != "deprecated.go" && !strings.Contains(order, "]("+name+")") {
				t.Errorf("the reading order in %s/README.md lacks %s", dir, name)
			}
			if second.MatchString(readText(t, file)) {
				t.Errorf("%s has a second reading order: move it to README.md", file)
			}
		}
	}
}
