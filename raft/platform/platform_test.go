package platform

import (
	"bufio"
	"errors"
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
	if got := PlainText([]byte(truncated)); string(got) != truncated {
		t.Errorf("PlainText(%q) = %q, want no change", truncated, got)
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

func TestDecodingReplacesNothing(t *testing.T) {
	for _, test := range []struct {
		text, want string
		err        error
	}{
		{"\xfc\ufffd\x00", "\xfc\ufffd\x00", nil},
		{"\ufeff\xfc\ufffd", "\xfc\ufffd", nil},
		{"\xff\xfea\x00\x00\xd8b\x00", "a", ErrDamagedUTF16}, // half of a surrogate pair
		{"\xfe\xff\x00a\xdc\x00\x00b", "a", ErrDamagedUTF16},
		{"\xff\xfea\x00b", "a", ErrDamagedUTF16},
	} {
		got, err := io.ReadAll(DecodeText(strings.NewReader(test.text)))
		if string(got) != test.want || !errors.Is(err, test.err) {
			t.Errorf("%q: %q, %v; want %q, %v", test.text, got, err, test.want, test.err)
		}
	}
}

func TestDecodingReadsNoFurtherThanALine(t *testing.T) {
	for _, line := range []string{"\n", "1\n", "ok\n"} {
		for name, text := range texttest.Encodings(line) {
			peer := io.MultiReader(strings.NewReader(text), silentPeer{t})
			if got, err := bufio.NewReader(DecodeText(peer)).ReadString('\n'); got != line || err != nil {
				t.Errorf("%s: %q, %v; want %q", name, got, err, line)
			}
		}
	}
}

type silentPeer struct{ *testing.T }

func (p silentPeer) Read([]byte) (int, error) {
	p.Error("this read would block")
	return 0, io.EOF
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
