package flagvalue

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// choice is a flag value that accepts only the listed words, in upper or lower case.
type choice struct {
	value   *string
	choices []string
}

func (c choice) Type() string   { return strings.Join(c.choices, "|") }
func (c choice) String() string { return *c.value }

func (c choice) Set(text string) error {
	for _, word := range c.choices {
		if strings.EqualFold(strings.TrimSpace(text), word) {
			*c.value = word
			return nil
		}
	}
	return fmt.Errorf("invalid value %q: want one of %s", text, strings.Join(c.choices, ", "))
}

// AddChoice adds a flag that accepts only the given words. The first is the default.
func AddChoice(flags *pflag.FlagSet, value *string, name, usage string, choices ...string) {
	*value = choices[0]
	flags.Var(choice{value, choices}, name, usage)
}

// FindChoice returns the word that the arguments give to a flag, or "". It works even if they are
// invalid or name no command, so that an error about them can have the chosen format.
func FindChoice(args []string, name string) string {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.Usage = func() {}
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	})
	word := flags.String(name, "", "")
	_ = flags.Parse(args)
	return strings.ToLower(strings.TrimSpace(*word))
}
