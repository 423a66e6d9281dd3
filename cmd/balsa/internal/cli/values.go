package cli

import (
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/cmd/internal/checking"
	"balsa/cmd/internal/english"
	"balsa/cmd/internal/flagvalue"
)

// byteSize is a flag value: a number of bytes, with an optional unit such as MiB or MB.
type byteSize int

// byteUnits are the units for printing, and bytesIn has all units that users may type, in lower case.
var (
	byteUnits = []struct {
		suffix string
		bytes  int
	}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}}
	sizePattern = regexp.MustCompile(`^\+?([0-9]+(?:\.[0-9]+)?) *([A-Za-z]*)$`)
	bytesIn     = map[string]float64{
		"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
		"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40, // as in Kubernetes
	}
)

func (b *byteSize) Type() string { return "size" }

func (b *byteSize) String() string {
	for i := 2; i >= 0; i-- {
		if u := byteUnits[i]; int(*b) >= u.bytes && int(*b)%u.bytes == 0 {
			return strconv.Itoa(int(*b)/u.bytes) + u.suffix
		}
	}
	return strconv.Itoa(int(*b))
}

func (b *byteSize) Set(text string) error {
	invalid := fmt.Errorf("invalid size %q: want a number of bytes or a unit, such as 1048576 or 1MiB, up to 1TiB", text)
	parts := sizePattern.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return invalid
	}
	number, unit := parts[1], strings.ToLower(parts[2])
	if len(unit) == 1 && bytesIn[unit+"b"] != 0 { // programs disagree about its meaning
		short := number + strings.ToUpper(unit)
		return fmt.Errorf("the size %q is ambiguous: write %siB for powers of 1024, or %sB for powers of 1000", text, short, short)
	}
	n, _ := strconv.ParseFloat(number, 64) // infinite if it is out of range
	bytes, known := bytesIn[unit]
	if !known || n*bytes > 1<<40 || bytes == 1 && strings.Contains(number, ".") {
		return invalid
	}
	if *b = byteSize(math.Round(n * bytes)); *b == 0 && n > 0 { // 0 often means no limit
		return invalid
	}
	return nil
}

// notZero is a limit whose default follows from other flags. A user might expect 0 to switch it off.
type notZero struct{ pflag.Value }

func (v notZero) Set(text string) error {
	if err := v.Value.Set(text); err != nil || v.String() != "0" {
		return err
	}
	return errors.New("this limit cannot be switched off: omit it for the default")
}

// ownID is the value of --id. It is 0 if the flag is missing.
type ownID uint64

func (id *ownID) Type() string   { return "uint64" }
func (id *ownID) String() string { return strconv.FormatUint(uint64(*id), 10) }

func (id *ownID) Set(text string) error {
	n, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		return errors.New("want a number, 1 or higher")
	}
	if n == 0 {
		return errors.New("IDs begin at 1: number the nodes 1, 2, 3")
	}
	*id = ownID(n)
	return nil
}

// outputFormat is the value of --output.
type outputFormat = string

const (
	outputText outputFormat = "text"
	outputJSON outputFormat = "json"
)

const outputFlag = "output"

func addOutputFlag(flags *pflag.FlagSet, format *outputFormat) {
	flagvalue.AddChoice(flags, format, outputFlag, "format of the result, and of an error on stderr", outputText, outputJSON)
}

func printJSON(w io.Writer, v any) error { return checking.PrintJSON(w, v) }

// noArguments rejects positional arguments.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := ""
	if args[0] == "true" || args[0] == "false" { // as in --autopilot false
		hint = "; to give this value to a flag, write --flag=" + args[0]
	}
	return usageErrorf(cmd, "%s takes no arguments, got %q%s", cmd.CommandPath(), args[0], hint)
}

// optional accepts one positional argument. The name appears in the error.
func optional(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return usageErrorf(cmd, "%s takes %s at most, got %s", cmd.CommandPath(), name, english.Count(len(args), "argument"))
		}
		return nil
	}
}

// exactly requires one positional argument per name. The names appear in the error.
func exactly(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != len(names) {
			return usageErrorf(cmd, "%s takes %s, got %s", cmd.CommandPath(), strings.Join(names, " and "), english.Count(len(args), "argument"))
		}
		return nil
	}
}
