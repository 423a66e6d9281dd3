package lab

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestScriptFromWindowsEditor(t *testing.T) {
	text, err := os.ReadFile("../../../raft/testdata/scripts/figure-8")
	if err != nil {
		t.Fatal(err)
	}
	want, err := ReadScript("figure-8", text)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ReadScript("figure-8", []byte("\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n")))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("with a byte order mark and CRLF, the run differs (%v)", err)
	}
}
