// Package manpages turns the help of commands into manual pages. Only tests import it, so that the
// programs do not contain its libraries; .ci/release runs these tests with -manpages.
package manpages

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

var keepIn = flag.String("manpages", "", "write the manual pages to this `directory`")

// Write writes a page for root and for each of its commands, and returns a function that reads one.
// It changes their help. The date of the pages is $SOURCE_DATE_EPOCH, if that is set.
func Write(t *testing.T, root *cobra.Command) (read func(name string) string) {
	t.Helper()
	dir := *keepIn
	if dir == "" {
		dir = t.TempDir()
	}
	toMarkdown(root)
	if err := doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "balsa", Manual: "balsa manual"}, dir); err != nil {
		t.Fatal(err)
	}
	return func(name string) string {
		t.Helper()
		page, err := os.ReadFile(filepath.Join(dir, name+".1"))
		if err != nil {
			t.Fatal(err)
		}
		return string(page)
	}
}

var (
	markup = regexp.MustCompile("[\\\\`*_<>\\[\\]~]")
	// aligned matches a paragraph with indented lines or with columns.
	aligned = regexp.MustCompile(`(?m)^ |  `)
)

func escape(text string) string { return markup.ReplaceAllString(text, `\$0`) }

// toMarkdown converts the help, which is plain text. Cobra reads it as Markdown, and would join the
// lines of tables, and drop characters such as the star in *.backup.
func toMarkdown(cmd *cobra.Command) {
	cmd.DisableAutoGenTag = true
	paragraphs := strings.Split(cmd.Long, "\n\n")
	for i, text := range paragraphs {
		paragraphs[i] = escape(text)
		if aligned.MatchString(text) {
			paragraphs[i] = "```\n" + text + "\n```"
		}
	}
	cmd.Long = strings.Join(paragraphs, "\n\n")
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		_, usage := pflag.UnquoteUsage(f)
		f.Usage = escape(usage)
	})
	for _, sub := range cmd.Commands() {
		toMarkdown(sub)
	}
}
