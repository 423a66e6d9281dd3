package flagvalue

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLeftoversOfSettingsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, path := range []string{
		`"/vol"`, `'/vol'`, `“/vol”`, `"/vol/"`, `"~/vol"`, `/vol"`, " /vol", "=/vol", "/vol ", "/vol\u00a0",
		"/vol;", "/vol\r", "/vol\t# data", "/vol # see /etc/fstab", "/vol #data", "\ufeff/vol", "~/vol # data",
	} {
		if got, err := expandPath(path); err == nil || !strings.Contains(err.Error(), "file of settings") {
			t.Errorf("%q: %q, %v", path, got, err)
		}
	}
}

func TestUnusualPathsAreKept(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"'vol'", "a # b"} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{
		"", "-", "my data", "it's here", "disk #2", "C#", "a=b", "données", "'vol'",
		filepath.Join("'vol'", "n1"), filepath.Join("a # b", "new", "n1"),
	} {
		if got, err := expandPath(path); err != nil || got != path {
			t.Errorf("%q: %q, %v", path, got, err)
		}
	}
}
