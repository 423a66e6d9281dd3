package cli

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// Every flag that rejects a value must say what it wants, wherever the value comes from.
func TestInvalidValueGetsExpectedForm(t *testing.T) {
	wanted := regexp.MustCompile(`want |write |choose from`)
	internal := regexp.MustCompile(`strconv|invalid syntax|out of range|parse error`)
	check := func(source, message string) {
		t.Helper()
		if !wanted.MatchString(message) || internal.MatchString(message) {
			t.Errorf("%s: %s", source, message)
		}
	}
	for _, cmd := range newRoot().Commands() {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			for _, value := range []string{`n"o`, "-1", strings.Repeat("9", 400)} {
				if f.Value.Set(value) == nil {
					continue
				}
				name := cmd.Name() + " --" + f.Name
				check(name, flagError(cmd, cmd.Flags().Set(f.Name, value)).Error())

				file := strings.NewReader(f.Name + " = '" + value + "'")
				check(name+" in a file", readFile(cmd.Flags(), "file", file, nil).Error())

				t.Setenv(envName("test", f.Name), value)
				check(name+" in a variable", readEnvironment([]*pflag.Flag{f}, "test", nil).Error())
			}
		})
	}
}

func TestSwitchWithSeparateValue(t *testing.T) {
	var out strings.Builder
	code := Run([]string{"version", "false"}, nil, io.Discard, &out)
	if code != exitUsage || !strings.Contains(out.String(), "--flag=false") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
