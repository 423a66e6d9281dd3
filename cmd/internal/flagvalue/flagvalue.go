// Package flagvalue reads the values of flags in the same way for all programs, and explains why a
// flag has rejected one. Some of pflag's errors name a Go function, such as strconv.Atoi, and others
// claim that a number with too many digits is not a number.
package flagvalue

import (
	"encoding/csv"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// Set sets a flag to a value from a variable or a file.
func Set(f *pflag.Flag, text string) error { return explain(f, text, f.Value.Set(text)) }

// Explain rewrites the error of a command line, if that is about the value of a flag.
func Explain(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	f := invalid.GetFlag()
	return fmt.Errorf("invalid argument %q for %q flag: %w", invalid.GetValue(), "--"+f.Name, explain(f, invalid.GetValue(), invalid.Unwrap()))
}

func explain(f *pflag.Flag, text string, err error) error {
	if _, ok := errors.AsType[*csv.ParseError](err); ok {
		return errors.New("want items that are separated by commas, without quotes or brackets")
	}
	_, fromStrconv := errors.AsType[*strconv.NumError](err)
	fromPflag := err != nil && strings.HasPrefix(err.Error(), "must be ") // pflag has no error type for these
	if !fromStrconv && !fromPflag {
		return err
	}
	_, errNumber := strconv.ParseInt(text, 0, 64)
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return errors.New("want true or false")
	case errors.Is(errNumber, strconv.ErrRange):
		return errors.New("want a number with fewer digits")
	case strings.HasPrefix(kind, "float"):
		return errors.New("want a number, such as 0.5")
	case strings.HasSuffix(kind, "Slice"):
		return errors.New("want whole numbers that are separated by commas, such as 1,16")
	case strings.HasPrefix(kind, "uint"):
		return errors.New("want a whole number, 0 or higher")
	}
	return errors.New("want a whole number")
}
