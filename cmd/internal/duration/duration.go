// Package duration reads the times that people type in flags, variables and files.
package duration

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

const day = 24 * time.Hour

var (
	number   = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?$`)
	withDays = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)d([0-9].*)?$`)

	errInvalid = errors.New("want a time such as 500ms, 30s, 5m, 2h or 1d12h, up to 290 years")
)

// Parse is like [time.ParseDuration], but also accepts days of 24 hours, as in 1d12h.
func Parse(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if number.MatchString(text) {
		return 0, fmt.Errorf("the unit is missing: write %sms for milliseconds, or %[1]ss for seconds", text)
	}
	parts := withDays.FindStringSubmatch(text)
	if parts == nil {
		return 0, errInvalid
	}
	hourPerDay, err := time.ParseDuration(parts[1] + "h")
	var rest time.Duration
	if err == nil && parts[2] != "" {
		rest, err = time.ParseDuration(parts[2])
	}
	if err != nil || hourPerDay > (math.MaxInt64-rest)/(day/time.Hour) {
		return 0, errInvalid
	}
	return hourPerDay*(day/time.Hour) + rest, nil
}

// UseIn lets all duration flags of a set read their values with [Parse].
func UseIn(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = value{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // the help omits this default for values that pflag does not know
		}
	})
}

type value struct{ pflag.Value }

func (v value) Set(text string) error {
	d, err := Parse(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}
