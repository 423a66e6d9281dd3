package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var updateReference = flag.Bool("update", false, "write docs/reference/commands.md")

const commandsIntroduction = `# Commands

This page is generated from the help of each command, by ~go generate ./docs~. ~balsa COMMAND --help~
prints the same text. Underscores may replace the dashes within a flag, and ~--node_id~ means ~--node-name~.

%s
The program ~balsa-check~ contains only the checker: ~balsa-check FILE~ is [~balsa check~](#balsa-check), and
~balsa-check torture~ is [~balsa torture~](#balsa-torture) with ~--driver~. It reads no ~BALSA_~ variables.

## Exit codes

~~~text
%s
~~~

Some commands have codes of their own, which their sections list.

## Environment variables

The tables show the variable of each flag that has one. The command line takes precedence over the
variable, and the variable over the file of ~balsa serve --config~. An empty variable counts as unset.
Other variables:

| Variable | Effect |
|---|---|
| ~BALSA_LOCK~ | ~KEY@TOKEN~ of a lock; set by ~balsa lock~ and ~balsa elect~, and fences ~put~, ~del~, ~txn~ and ~import~ |
| ~BALSA_LOCK_CLUSTER~ | the ID of the cluster of that lock; set and read in the same way |
| ~BALSA_OUTER_LOCKS~ | the locks around that one, if they are nested; set and read in the same way |
| ~BALSA_PARENT_CLUSTER~ | ~ID@ENDPOINTS~; set for each job, so that it refuses an unrelated cluster at these endpoints |
| ~NO_COLOR~ | no colours |
| ~NOTIFY_SOCKET~ | a node reports its start and its state to systemd |
| ~GITHUB_ACTIONS~ | if it is ~true~, ~balsa check~ and ~balsa torture~ also print an error as an annotation |
`

// flagGroups are the flags that many commands have. The page lists each group once, and links to it
// from the commands that have the whole group.
var flagGroups = []struct {
	name, introduction string
	add                func(*pflag.FlagSet)
}{
	{"Connection flags", "The commands that use a cluster find it, and prove their identity, with these flags.",
		func(flags *pflag.FlagSet) { new(connection).addFlags(flags) }},
	{"Output flag", "Most commands can print JSON for scripts.",
		func(flags *pflag.FlagSet) { addOutputFlag(flags, new(outputFormat)) }},
}

// machineDefaults describes the defaults that depend on the machine.
var machineDefaults = map[string]string{"balsa sim --jobs": "the number of cores"}

func TestCommandReferenceIsCurrent(t *testing.T) {
	const path = "../../../../docs/reference/commands.md"
	page := commandsPage(newRoot())
	if *updateReference {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	current, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(current) != page {
		t.Errorf("docs/reference/commands.md is out of date: run go test ./cmd/balsa/internal/cli -run %s -update", t.Name())
	}
}

func commandsPage(root *cobra.Command) string {
	var index, sections strings.Builder
	for _, group := range flagGroups {
		fmt.Fprintf(&sections, "\n## %s\n\n%s\n%s", group.name, group.introduction, flagTable(sharedRows(group.add)))
	}
	index.WriteString("| Command | Purpose |\n|---|---|\n")
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other:"}) {
		fmt.Fprintf(&index, "| **%s** | |\n", strings.TrimSuffix(group.Title, ":"))
		for _, c := range root.Commands() {
			if c.GroupID == group.ID {
				describeCommand(&index, &sections, c)
			}
		}
	}
	return fmt.Sprintf(strings.ReplaceAll(commandsIntroduction, "~", "`"), &index, exitCodesHelp) + sections.String()
}

// describeCommand adds a command and its subcommands to the index and the sections of the page.
func describeCommand(index, sections *strings.Builder, c *cobra.Command) {
	name := c.CommandPath()
	fmt.Fprintf(index, "| [`%s`](#%s) | %s |\n", name, headingAnchor(name), tableCell(c.Short))
	fmt.Fprintf(sections, "\n## %s\n\n```text\n%s\n\n%s\n", name, c.UseLine(), strings.TrimSpace(cmp.Or(c.Long, c.Short)))
	if len(c.Aliases) > 0 {
		fmt.Fprintf(sections, "\nAliases: %s\n", strings.Join(c.Aliases, ", "))
	}
	if c.Example != "" {
		fmt.Fprintf(sections, "\nExamples:\n%s\n", c.Example)
	}
	sections.WriteString("```\n")
	sections.WriteString(describeFlags(c))
	for _, sub := range c.Commands() {
		describeCommand(index, sections, sub)
	}
}

// describeFlags returns a table of the command's own flags, and links to the shared ones.
func describeFlags(c *cobra.Command) string {
	rows := flagRows(c)
	var links []string
	for _, group := range flagGroups {
		shared := sharedRows(group.add)
		own := slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(shared, row) })
		if len(own)+len(shared) == len(rows) {
			rows = own
			links = append(links, fmt.Sprintf("the [%s](#%s)", strings.ToLower(group.name), headingAnchor(group.name)))
		}
	}
	if len(links) == 0 {
		return flagTable(rows)
	}
	return flagTable(rows) + "\nThis command takes " + strings.Join(links, " and ") + ".\n"
}

// sharedRows returns the rows of the flags that add defines.
func sharedRows(add func(*pflag.FlagSet)) []string {
	c := &cobra.Command{}
	add(c.Flags())
	fromEnvironment(c, "")
	return flagRows(c)
}

func flagRows(c *cobra.Command) (rows []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			rows = append(rows, flagRow(c.CommandPath(), f))
		}
	})
	return rows
}

func flagTable(rows []string) string {
	if len(rows) == 0 {
		return ""
	}
	return "\n| Flag | Default | Variable | Meaning |\n|---|---|---|---|\n" + strings.Join(rows, "")
}

func flagRow(command string, f *pflag.Flag) string {
	argument, meaning := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + argument)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	// The help ends with the variable that sets the flag.
	meaning, variable, _ := strings.Cut(meaning, " [$")
	variable = strings.TrimSuffix(variable, "]")
	value := strings.Trim(f.DefValue, "[]")
	switch value {
	case "0", "0s", "false": // as in the help: the meaning explains what the zero value stands for
		value = ""
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n",
		codeCell(name), cmp.Or(machineDefaults[command+" --"+f.Name], codeCell(value)), codeCell(variable), tableCell(meaning))
}

var tableCell = strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;", "$", `\$`, "*", `\*`).Replace

func headingAnchor(heading string) string {
	return strings.ToLower(strings.ReplaceAll(heading, " ", "-"))
}

func codeCell(text string) string {
	if text == "" {
		return ""
	}
	return "`" + strings.ReplaceAll(text, "|", `\|`) + "`"
}
