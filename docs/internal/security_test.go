package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The tests that security.md names as proof exist.
func TestSecurityPageNamesTests(t *testing.T) {
	page, err := os.ReadFile("run/security.md")
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile("\\[`(Test\\w+)`\\]\\(\\.\\./\\.\\./(\\S+)\\)").FindAllStringSubmatch(string(page), -1)
	if len(links) == 0 {
		t.Error("security.md names no test")
	}
	for _, link := range links {
		if !strings.Contains(readText(t, "../"+link[2]), "\nfunc "+link[1]+"(") {
			t.Errorf("%s has no test %s", link[2], link[1])
		}
	}
}
