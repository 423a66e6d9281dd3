package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestReasonForFailedStartHasTheFormatOfTheLog(t *testing.T) {
	t.Setenv("BALSA_UNKNOWN", "1") // so that there is a warning, too
	for name, test := range map[string]struct{ args, variable, file, want string }{
		"flag":            {args: "serve --log-format json", want: "--id is required"},
		"invalid flag":    {args: "--id x --log_format=JSON", want: "want a number"},
		"variable":        {args: "serve --id x", variable: "json", want: "want a number"},
		"file":            {args: "serve --config -", file: "id = 'x'\nlog_format = 'json'", want: "want a number"},
		"another command": {args: "recover --log-format json", want: "--id is required"},
	} {
		t.Setenv("BALSA_LOG_FORMAT", test.variable)
		var out, errs strings.Builder
		code := Run(strings.Fields(test.args), strings.NewReader(test.file), &out, &errs)
		var last struct{ Level, Msg string }
		for line := range strings.Lines(errs.String()) {
			if err := json.Unmarshal([]byte(line), &last); err != nil {
				t.Errorf("%s: %v in %s", name, err, line)
			}
		}
		if code != exitUsage || last.Level != "ERROR" || !strings.Contains(last.Msg, test.want) {
			t.Errorf("%s: exit code %d: %s", name, code, &errs)
		}
	}
}
