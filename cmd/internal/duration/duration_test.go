package duration

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestFlagsReadWhatPeopleType(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	got := flags.Duration("wait", 0, "")
	UseIn(flags)
	for text, want := range map[string]time.Duration{
		"0": 0, "1.5s": 1500 * time.Millisecond, "-1s": -time.Second, " 2m\n": 2 * time.Minute,
		"1d": day, "0.5d": 12 * time.Hour, "30d12h5m": 30*day + 12*time.Hour + 5*time.Minute,
	} {
		if err := flags.Set("wait", text); err != nil || *got != want {
			t.Errorf("%q: %v, %v; want %v", text, *got, err, want)
		}
	}
	for text, want := range map[string]string{
		"30": "30s for seconds", "1000": "write 1000ms",
		"": "such as", "d": "such as", "1d5": "such as", "1d-1h": "such as", "1w": "such as",
		"200000d": "290 years", "106751d24h": "290 years",
	} {
		if err := flags.Set("wait", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want an error with %q", text, err, want)
		}
	}
	if usage := flags.FlagUsages(); strings.Contains(usage, "default") {
		t.Errorf("the help shows a default of zero: %s", usage)
	}
}
