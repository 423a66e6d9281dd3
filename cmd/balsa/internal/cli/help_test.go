package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// shellWord matches a word of a shell command.
var shellWord = regexp.MustCompile(`'[^']*'|\S+`)

// suggestedCommands returns the balsa commands in the help of a command, which users copy.
func suggestedCommands(c *cobra.Command) (commands [][]string) {
	text := strings.ReplaceAll(c.Long+"\n"+c.Example, "\\\n", " ")
	for line := range strings.Lines(text) {
		_, command, found := strings.Cut(line, "  balsa ")
		for _, end := range []string{" #", " < ", " > ", " | "} {
			command, _, _ = strings.Cut(command, end)
		}
		if found {
			commands = append(commands, shellWord.FindAllString(command, -1))
		}
	}
	return commands
}

// An example must have valid flags and arguments. If it starts a node, the client commands must
// find that node without --endpoints.
func TestExamplesWorkAsPrinted(t *testing.T) {
	found := 0
	for _, c := range append(newRoot().Commands(), newRoot()) {
		for _, example := range suggestedCommands(c) {
			found++
			command, arguments, err := newRoot().Find(example)
			if err == nil {
				err = command.ParseFlags(arguments)
			}
			if err == nil {
				err = command.ValidateArgs(command.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s --help suggests %q: %v", c.CommandPath(), example, err)
				continue
			}
			if api := command.Flags().Lookup("api-addr"); api != nil && !slices.Contains(defaultEndpoints, api.Value.String()) {
				t.Errorf("%s --help suggests %q, but balsa put does not try %s", c.CommandPath(), example, api.Value)
			}
		}
	}
	if found < 30 {
		t.Errorf("found only %d examples", found)
	}
}

// To get an "empty data directory", an operator may empty the one with the only copy of some writes.
func TestHelpEmptiesNoDirectory(t *testing.T) {
	for _, cmd := range newRoot().Commands() {
		text := strings.Join(strings.Fields(strings.ToLower(cmd.Long)), " ")
		if strings.Contains(text, "with empty") || strings.Contains(text, "with an empty") {
			t.Errorf("the help of %s asks for an empty directory:\n%s", cmd.Name(), cmd.Long)
		}
	}
}
