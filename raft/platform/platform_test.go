package platform

import (
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"balsa/raft/platform/texttest"
)

func TestPlainText(t *testing.T) {
	const want = "§\nb\n"
	for _, text := range []string{want, "§\r\nb\r\n", "§\r\nb\n", "\ufeff§\r\nb\r\n", "\xff\xfe\xa7\x00\r\x00\n\x00b\x00\n\x00"} {
		if got := PlainText([]byte(text)); string(got) != want {
			t.Errorf("PlainText(%q) = %q, want %q", text, got, want)
		}
	}
	const truncated = "\xff\xfea\x00b" // its reader must see that it is damaged
	if got := PlainText([]byte(truncated)); string(got) != "a\ufffd" {
		t.Errorf("PlainText(%q) = %q, want a replacement character at the end", truncated, got)
	}
}

func TestTextIsDecodedInAnyPieces(t *testing.T) {
	want := strings.Repeat("żółw 🐢\r\n", 1000)
	for name, text := range texttest.Encodings(want) {
		for _, r := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			if got, err := io.ReadAll(DecodeText(r)); err != nil || string(got) != want {
				t.Errorf("%s: %.30q, %v", name, got, err)
			}
		}
	}
}

func TestInvalidUTF8IsNotReplaced(t *testing.T) {
	const want = "\xfc\ufffd\x00"
	for _, text := range []string{want, "\ufeff" + want} {
		if got := string(PlainText([]byte(text))); got != want {
			t.Errorf("%q becomes %q", text, got)
		}
	}
}

func TestPortInUseIsRecognized(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := net.Listen("tcp", l.Addr().String()); !IsErrno(err, syscall.EADDRINUSE) || IsErrno(err, syscall.ECONNREFUSED) {
		t.Errorf("%v, want EADDRINUSE and nothing else", err)
	}
}

func TestWindowsErrorIsRecognized(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connectex", syscall.Errno(10061))}
	if !isWindowsError(refused, syscall.ECONNREFUSED) || isWindowsError(refused, syscall.ECONNRESET) {
		t.Errorf("%v, want ECONNREFUSED and nothing else", refused)
	}
}
