package access_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"balsa/api/access"
	"balsa/raft/platform/texttest"
)

const hash = "5994471abb01112afcc18159f6cc74b4f511b99806da59b3caf5a9c173cacfc5" // of 12345

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFileNamesClientsAndRights(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write(t, path, "# NAME RIGHT PROOF\n\nalice  write sha256:"+hash+" # laptop\r\nbob admin certificate\n")
	file, err := access.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if c, ok := file.ByToken("12345"); !ok || c != (access.Client{Name: "alice", Right: access.Write}) {
		t.Errorf("the token of alice: %+v, %v", c, ok)
	}
	if c, ok := file.ByCertificate("bob"); !ok || c != (access.Client{Name: "bob", Right: access.Admin}) {
		t.Errorf("the certificate of bob: %+v, %v", c, ok)
	}
	for _, token := range []string{"", hash, "sha256:" + hash, "certificate", "bob"} {
		if c, ok := file.ByToken(token); ok {
			t.Errorf("the token %q belongs to %+v", token, c)
		}
	}
	for _, name := range []string{"", "alice"} {
		if c, ok := file.ByCertificate(name); ok {
			t.Errorf("the certificate %q belongs to %+v", name, c)
		}
	}
}

func TestLineThatIsCommentedOutGrantsNothing(t *testing.T) {
	for mark, isComment := range map[string]bool{
		"#": true, ";": true, "; ": true, " ;;": true, "//": true, "// ": true, "\ufeff//": true,
		"--": false, "/*": false, "<!--": false, "%": false, "!": false, "'": false, "::": false, "REM ": false,
		"/": false, "*": false, "-": false, ">": false, "(*": false,
	} {
		path := filepath.Join(t.TempDir(), "tokens")
		write(t, path, mark+"alice write sha256:"+hash+"\n_bob read certificate")
		file, err := access.Open(path)
		_, hasAlice := file.ByToken("12345")
		if _, hasBob := file.ByCertificate("_bob"); hasAlice || !hasBob || (err == nil) != isComment {
			t.Errorf("with %q, alice has access: %v, bob: %v; the error is %v", mark, hasAlice, hasBob, err)
		}
		if _, err := access.AddToken(filepath.Join(t.TempDir(), "tokens"), mark+"alice", access.Read); err == nil {
			t.Errorf("a name can begin with %q", mark)
		}
	}
}

func TestFileMayComeFromAnyEditor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	for _, text := range []string{
		"\ufeffalice write sha256:" + hash,
		"bob read certificate\r\n\ufeffalice write sha256:" + hash,
		"# clients\ralice write sha256:" + hash + "\r",
		"alice WRITE SHA256:" + strings.ToUpper(hash),
	} {
		write(t, path, text)
		file, err := access.Open(path)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if c, _ := file.ByToken("12345"); c != (access.Client{Name: "alice", Right: access.Write}) {
			t.Errorf("%q: the token belongs to %+v", text, c)
		}
	}
}

func TestFileMayHaveAnyEncoding(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	// A line that is appended in another encoding would become part of the comment.
	for encoding, text := range texttest.Encodings("alice write sha256:" + hash + " # żółw") {
		for _, name := range []string{"bob", "dave"} { // lines of odd and even length
			write(t, path, text)
			token, added := access.AddToken(path, name, access.Read)
			file, err := access.Open(path)
			if err != nil {
				t.Fatalf("%s: %v", encoding, err)
			}
			if c, _ := file.ByToken("12345"); c.Name != "alice" {
				t.Errorf("%s: the token belongs to %+v", encoding, c)
			}
			if strings.HasPrefix(encoding, "UTF-16") {
				after, _ := os.ReadFile(path)
				if added == nil || !strings.Contains(added.Error(), "save it as UTF-8") || string(after) != text {
					t.Errorf("%s: adding a token returns %v, and leaves %q", encoding, added, after)
				}
			} else if c, _ := file.ByToken(token); c.Name != name {
				t.Errorf("%s: the new token belongs to %+v (%v)", encoding, c, added)
			}
		}
	}
}

// A token that was pasted into the file by mistake must not reach a log through the error.
func TestErrorNamesLineWithoutProof(t *testing.T) {
	const secret = "XSECRETX"
	path := filepath.Join(t.TempDir(), "tokens")
	for _, test := range []struct{ line, want string }{
		{"alice write " + secret, "balsa token"},
		{"alice write sha256:" + secret, "balsa token"},
		{"alice write sha256:" + hash[1:], "balsa token"},
		{"alice " + secret + " certificate", "read, write or admin"},
		{"alice none certificate", "read, write or admin"},
		{"alice write", "NAME RIGHT PROOF"},
		{"alice write Bearer " + secret, "NAME RIGHT PROOF"},
		{"alicé write certificate", "ASCII"},
		{strings.Repeat("a", 65) + " write certificate", "64"},
		{"bob read certificate", "bob already"},
		{"alice write sha256:" + hash, "carol already"},
	} {
		write(t, path, "bob admin certificate\ncarol read sha256:"+hash+"\n"+test.line+"\n")
		_, err := access.Open(path)
		if err == nil || !strings.Contains(err.Error(), "tokens, line 3: ") || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v; want line 3 and %q", test.line, err, test.want)
		} else if strings.Contains(err.Error(), secret) {
			t.Errorf("%s: the error quotes the secret: %v", test.line, err)
		}
	}
}

func TestUnreadableFileLeavesRightsUnchanged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	token, err := access.AddToken(path, "alice", access.Read)
	if err != nil {
		t.Fatal(err)
	}
	file, err := access.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, strings.Repeat("#", 2<<20))
	if err := file.Reload(); err == nil {
		t.Error("a file that is too long is accepted")
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := file.Reload(); err == nil || !strings.Contains(err.Error(), "balsa token") {
		t.Errorf("without the file: %v", err)
	}
	if _, ok := file.ByToken(token); !ok {
		t.Error("the token has lost its right")
	}
	write(t, path, "")
	if err := file.Reload(); err != nil {
		t.Fatal(err)
	}
	if _, ok := file.ByToken(token); ok {
		t.Error("the token is still valid after its line was removed")
	}
}

func TestOthersMustNotBeAbleToWriteFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	if _, err := access.AddToken(path, "alice", access.Read); err != nil {
		t.Fatal(err)
	}
	modes := map[os.FileMode]bool{0o600: true, 0o400: true, 0o640: true, 0o644: true, 0o660: false, 0o602: false}
	for mode, valid := range modes {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		_, err := access.Open(path)
		isFatal := err != nil && !errors.As(err, new(access.IgnoredError)) && strings.Contains(err.Error(), "chmod 600")
		if valid && err != nil || !valid && !isFatal {
			t.Errorf("mode %o: %v", mode, err)
		}
	}
}

func TestAddTokenKeepsOtherClients(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write(t, path, "bob admin certificate") // no line break at the end
	var tokens []string
	for range 2 {
		token, err := access.AddToken(path, "alice", access.Write)
		if err != nil {
			t.Fatal(err)
		}
		tokens = append(tokens, token)
	}
	file, err := access.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	_, first := file.ByToken(tokens[0])
	_, second := file.ByToken(tokens[1])
	_, bob := file.ByCertificate("bob")
	if !first || !second || !bob {
		t.Errorf("valid: %v, %v, and bob %v", first, second, bob)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), tokens[0]) {
		t.Error("the file contains a token")
	}
	if lines := regexp.MustCompile(`(?m)^alice .* # created \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC$`).FindAll(text, -1); len(lines) != len(tokens) {
		t.Errorf("%d lines show when the token was created, want %d:\n%s", len(lines), len(tokens), text)
	}
	write(t, path, "alice")
	if _, err := access.AddToken(path, "alice", access.Write); err == nil {
		t.Error("a line was added to an invalid file")
	}
}

func BenchmarkByToken(b *testing.B) {
	path := filepath.Join(b.TempDir(), "tokens")
	token, err := access.AddToken(path, "alice", access.Write)
	if err != nil {
		b.Fatal(err)
	}
	file, err := access.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, ok := file.ByToken(token); !ok {
			b.Fatal("unknown token")
		}
	}
}
