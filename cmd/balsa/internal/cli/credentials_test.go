package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestUnreadableCredentialsAreReported(t *testing.T) {
	var notices strings.Builder
	path := filepath.Join(t.TempDir(), "token")
	c := &credentials{tokenFile: path, token: "old", notices: &notices}
	if _, token := c.current(); token != "old" || notices.Len() > 0 {
		t.Errorf("while the file is being replaced: token %q, notices %q", token, &notices)
	}
	c.unreadable.since = time.Now().Add(-time.Hour)
	c.current()
	c.current()
	if err := os.WriteFile(path, []byte("\ufeffnew\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, token := c.current()
	if lines := strings.Split(notices.String(), "\n"); token != "new" || len(lines) != 3 || !strings.Contains(lines[0], path) || !strings.Contains(lines[1], "again") {
		t.Errorf("token %q, notices %q; want the new one, one warning and its end", token, lines)
	}
}
