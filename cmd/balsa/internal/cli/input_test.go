package cli

import (
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/cmd/balsa/internal/cli/dump"
	"balsa/raft/platform"
	"balsa/raft/platform/texttest"
)

func inGzip(text string) string {
	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, text) // a strings.Builder does not fail
	_ = w.Close()
	return packed.String()
}

func TestInputCanBeReadTwice(t *testing.T) {
	const text = "żółw 🐢\n"
	long := strings.Repeat("x", maxSpoolMemory+100_000)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(inGzip(text)), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, test := range []struct{ name, stdin, want, progress string }{
		{"-", text, text, "writing: 13 B"},
		{"-", "\ufeff\xfc", "\xfc", "writing: 4 B"},
		{"-", inGzip(texttest.UTF16(binary.LittleEndian, text)), text, "writing: "},
		{"-", long, long, "writing: 32.1 MiB"},
		{file, "", text, " B of "},
	} {
		cmd := new(cobra.Command)
		cmd.SetContext(t.Context())
		cmd.SetIn(strings.NewReader(test.stdin))
		in, err := openInputTwice(cmd, test.name)
		if err != nil {
			t.Fatal(err)
		}
		first, err1 := io.ReadAll(platform.DecodeText(in))
		_, err2 := in.Seek(0, io.SeekStart)
		second, err3 := io.ReadAll(platform.DecodeText(in))
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		if line := in.progress("writing"); string(first) != test.want || string(second) != test.want || !strings.Contains(line, test.progress) {
			t.Errorf("input %d: %.20q, then %.20q, with the progress %q", i, first, second, line)
		}
		in.close()
	}
}

// gzip also reveals an export that was cut between two lines.
func TestTruncatedGzipIsIncomplete(t *testing.T) {
	packed := inGzip(`{"key":"a","value":"1"}` + "\n")
	for end := 2; end <= len(packed); end++ {
		cmd := newImport()
		cmd.SetArgs([]string{"-", "--dry-run"})
		cmd.SetIn(strings.NewReader(packed[:end]))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		if whole := end == len(packed); whole != (err == nil) || !whole && !strings.Contains(err.Error(), "incomplete") {
			t.Errorf("%d of %d bytes: %v", end, len(packed), err)
		}
	}
}

func TestInputMayHaveAnyEncoding(t *testing.T) {
	for name, text := range texttest.Encodings("secret\r\n") {
		if token, err := tokenFrom(strings.NewReader(text)); token != "secret" || err != nil {
			t.Errorf("a token in %s: %q, %v", name, token, err)
		}
	}
	for name, text := range texttest.Encodings("name = 'żółw'\r\n") {
		flags := new(cobra.Command).Flags()
		value := flags.String("name", "", "")
		err := readFile(flags, "file", strings.NewReader(text), map[*pflag.Flag]bool{})
		if *value != "żółw" || err != nil {
			t.Errorf("settings in %s: %q, %v", name, *value, err)
		}
	}
	for name, text := range texttest.Encodings(`{"key":"a","value":"żółw"}`) {
		for item, err := range itemsIn(strings.NewReader(text), dump.Options{Format: dump.Auto}) {
			if string(item.Value) != "żółw" || err != nil {
				t.Errorf("an export in %s: %q, %v", name, item.Value, err)
			}
		}
	}
}
