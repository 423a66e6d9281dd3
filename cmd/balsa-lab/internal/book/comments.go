package book

import (
	"fmt"
	"html"
	"path"
	"regexp"
	"strings"
)

const paperAddress = "https://raft.github.io/raft.pdf"

// reference matches the words of a comment that may become links. A plain word counts only
// in brackets or after "see", because many identifiers are also ordinary English words.
var reference = regexp.MustCompile(`rule:[a-z]+\.[a-z-]+|§\d+(?:\.\d+)*|Pitfall \d+[a-z]?|` +
	`(?:\[|\b[Ss]ee )\w[\w-]*(?:[./][\w-]+)*|\w[\w-]*(?:[./][\w-]+)+`)

// linkComment returns a comment as HTML, with links. If file is "", it adds no links.
func (p *page) linkComment(comment, file string) string {
	if file == "" {
		return html.EscapeString(comment)
	}
	return reference.ReplaceAllStringFunc(html.EscapeString(comment), func(match string) string {
		if name, ok := strings.CutPrefix(match, "rule:"); ok {
			return p.linkTag(match, name)
		}
		if section, ok := strings.CutPrefix(match, "§"); ok {
			return fmt.Sprintf(`<a class="paper" href="%s" title="Section %s of the Raft paper">%s</a>`, paperAddress, section, match)
		}
		if number, ok := strings.CutPrefix(match, "Pitfall "); ok {
			return link(p.linkTo(pitfallsFile, "pitfall-"+number), match)
		}
		begin := strings.IndexAny(match, "[ ") + 1
		return match[:begin] + p.linkMention(match[begin:], file)
	})
}

// linkTag leads from a rule's tag to the passage that explains it.
func (p *page) linkTag(tag, name string) string {
	address := p.linkTo(p.rules[name].passage, ruleAnchor(name))
	if p.file == p.rules[name].code {
		return fmt.Sprintf(`<a id="%s" href="%s">%s</a>`, ruleAnchor(name), address, tag)
	}
	return link(address, tag)
}

// linkMention links a word in a file's comment, if it is a file, a run of the lab, or a Go name.
func (p *page) linkMention(word, file string) string {
	for _, target := range []string{path.Join(path.Dir(file), word), word} {
		// Other test data stays off the site, because it includes the solutions of the course.
		isText := (path.Ext(target) == ".go" || path.Ext(target) == ".md") && !strings.Contains(target, "testdata/")
		if !isText && !isRun(target) {
			continue
		}
		if address := p.linkTo(target, ""); address != "" {
			return link(address, word)
		}
	}
	return p.linkName(word, p.definitions.lookUp(file, word))
}
