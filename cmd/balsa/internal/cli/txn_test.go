package cli

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"balsa/api/wire"
	"balsa/raft/platform/texttest"
)

func TestTxnSendsFlagsOrJSON(t *testing.T) {
	t.Parallel()
	const document = `{"if":[{"key":"a@b","revision":12},{"key":"c","revision":0}],` +
		`"then":[{"op":"put","key":"d","value":"e=f"},{"op":"delete","key":"g"}]}`
	var body string
	succeeded := true
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent, _ := io.ReadAll(r.Body)
		body = r.URL.Path + " " + string(sent)
		_ = json.NewEncoder(w).Encode(wire.TxnResult{Succeeded: succeeded, Revision: 7})
	}))
	defer server.Close()
	run := func(stdin string, args ...string) (string, int) {
		var out strings.Builder
		code := Run(append([]string{"txn", "--endpoints", server.URL}, args...), strings.NewReader(stdin), &out, &out)
		return out.String(), code
	}
	flags := []string{"--if", "a@b@12", "--if", "c@0", "--put", "d=e=f", "--delete", "g"}
	for _, test := range []struct {
		stdin string
		args  []string
	}{
		{"", flags}, {document + "\n", []string{"-"}}, {"\ufeff" + document, []string{"-"}},
		{texttest.UTF16(binary.LittleEndian, document), []string{"-"}},
		{texttest.UTF16(binary.BigEndian, document), []string{"-"}},
	} {
		body = ""
		if out, code := run(test.stdin, test.args...); out != "ok, revision 7\n" || code != exitOK || body != "/api/txn "+document {
			t.Errorf("%q: exit code %d, %q; sent %s, want %s", test.args, code, out, body, document)
		}
	}
	succeeded = false
	if out, code := run(document, "-"); !strings.Contains(out, "a comparison failed") || code != exitOK {
		t.Errorf("the other writes: exit code %d, %q", code, out)
	}
	for _, test := range []struct {
		stdin string
		args  []string
		code  int
	}{
		{"", nil, exitUsage}, {"", []string{"--if", "a"}, exitUsage}, {"", []string{"--if", "@1"}, exitUsage}, {"", []string{"--put", "a"}, exitUsage},
		{document, append(flags, "-"), exitUsage}, {"", []string{"a"}, exitUsage},
		{`{"if":[{"key":"a","revision":1}],"if":[]}`, []string{"-"}, exitError},
		{"{\"then\":[{\"op\":\"put\",\"key\":\"a\",\"value\":\"\xfc\"}]}", []string{"-"}, exitError},
		{"{", []string{"-"}, exitError}, {document + "x", []string{"-"}, exitError}, {`{"when":[]}`, []string{"-"}, exitError},
	} {
		body = ""
		if out, code := run(test.stdin, test.args...); code != test.code || body != "" {
			t.Errorf("%q with %q: exit code %d, %q; sent %q; want exit code %d and no request", test.args, test.stdin, code, out, body, test.code)
		}
	}
}
