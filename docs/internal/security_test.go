package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The tests that threat-model.md names as proof exist.
func TestThreatModelNamesTests(t *testing.T) {
	page, err := os.ReadFile("design/threat-model.md")
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile("\\[`(Test\\w+)`\\]\\(\\.\\./\\.\\./(\\S+)\\)").FindAllStringSubmatch(string(page), -1)
	if len(links) == 0 {
		t.Error("threat-model.md names no test")
	}
	for _, link := range links {
		if !strings.Contains(readText(t, "../"+link[2]), "\nfunc "+link[1]+"(") {
			t.Errorf("%s has no test %s", link[2], link[1])
		}
	}
}
