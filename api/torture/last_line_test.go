package torture

import (
	"strings"
	"testing"
)

func TestLastLineIsTheError(t *testing.T) {
	for want, output := range map[string]string{
		"Error: no such directory":  "Error: no such directory\nUsage:\n  store [flags]\n\nFlags:\n  -v   verbose\n\n",
		"flag is not defined: -x":   "starting\r\nflag is not defined: -x\r\nUsage of store:\r\n  -v\tverbose\r\n",
		"error: unexpected '--prt'": "error: unexpected '--prt'\n\n  tip: --port\n\nUsage: store\n\nTry '--help'.\n",
		"store.py: error: no port":  "starting\nusage: store.py [-h]\n        [--port P]\nstore.py: error: no port\n",
		"usage: store PORT":         "usage: store PORT\nOptions:\n  -v\n",
		"panic: no disk":            "panic: no disk\n\ngoroutine 1 [running]:\nmain.main()\n\tmain.go:5\n",
		"12:00 disk is full":        "oops\ngoroutine 7 [running]:\nmain.serve()\n12:00 disk is full",
		"java.io.IOException: full": "java.io.IOException: full\n\tat Store.main(Store.java:5)\n",
		"OSError: full":             "Traceback (most recent call last):\n  File \"store.py\"\nOSError: full\n",
		"only indented":             "  only indented\n",
	} {
		var whole, inPieces lastLine
		_, _ = whole.Write([]byte(output))
		for piece := range strings.SplitSeq(output, "") {
			_, _ = inPieces.Write([]byte(piece))
		}
		if whole.String() != want || inPieces.String() != want {
			t.Errorf("got %q, and in pieces %q, want %q", &whole, &inPieces, want)
		}
	}
}
