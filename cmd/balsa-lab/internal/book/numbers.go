package book

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

var (
	// numberedTitle matches the title of a chapter or an appendix.
	numberedTitle = regexp.MustCompile(`^(?:(\d+)\.|Appendix ([A-Z]):) `)
	subheading    = regexp.MustCompile(`<h([23]) id="([^"]*)">(.*)</h[23]>`)
	caption       = regexp.MustCompile(`<figcaption>\n<p>`)
	// chapterMention matches "chapters 2 and 3", and also the elements that must not contain a link.
	chapterMention = regexp.MustCompile(`(?s)<a\b.*?</a>|<code.*?</code>|<svg.*?</svg>|<summary.*?</summary>|<h1.*?</h1>|<!--.*?-->|<[^>]*>|` +
		`\b[Cc]hapter\s\d+|\b[Cc]hapters\s\d+(?:(?:,\s|\sand\s|\sto\s)\d+)*`)
	mentionedChapter = regexp.MustCompile(`(?:[Cc]hapter\s)?(\d+)`)
)

// number returns "3" for chapter 3, "A" for appendix A, and "" for any other page.
func (p *page) number() string {
	if m := numberedTitle.FindStringSubmatch(p.Title); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// manySections is how many sections an unnumbered page needs to get a table of contents.
const manySections = 9

// numberSections makes each heading a link to itself. In a chapter, it also numbers the headings, and
// lists the sections below the title. The Markdown has no numbers, because they would be part of the
// anchors, and a new section would break the links to all later ones.
func (p *page) numberSections(html string) string {
	var list strings.Builder
	chapter, section, subsection := p.number(), 0, 0
	html = subheading.ReplaceAllStringFunc(html, func(match string) string {
		m := subheading.FindStringSubmatch(match)
		level, anchor, title := m[1], m[2], m[3]
		switch {
		case chapter == "" && level == "2":
			section++
			fmt.Fprintln(&list, link("#"+anchor, title))
		case chapter == "":
		case level == "2":
			section, subsection = section+1, 0
			title = fmt.Sprintf(`<span class="number">%s.%d</span> %s`, chapter, section, title)
			fmt.Fprintf(&list, "<a href=\"#%s\">%s</a>\n", anchor, title)
		default:
			subsection++
			title = fmt.Sprintf(`<span class="number">%s.%d.%d</span> %s`, chapter, section, subsection, title)
		}
		return fmt.Sprintf(`<h%s id="%s"><a href="#%[2]s">%s</a></h%[1]s>`, level, anchor, title)
	})
	label := fmt.Sprintf("Sections %s.1 to %[1]s.%d", chapter, section)
	if chapter == "" {
		label = "Sections of " + p.name()
	}
	if section == 0 || chapter == "" && section < manySections {
		return html
	}
	return strings.Replace(html, "</h1>", fmt.Sprintf("</h1>\n<nav class=\"sections\" aria-label=\"%s\">\n%s</nav>", label, &list), 1)
}

// numberFigures numbers the figures of a chapter.
func (p *page) numberFigures(html string) string {
	chapter, n := p.number(), 0
	if chapter == "" {
		return html
	}
	return caption.ReplaceAllStringFunc(html, func(match string) string {
		n++
		return fmt.Sprintf(`%s<a class="number" id="figure-%s-%d" href="#figure-%[2]s-%[3]d">Figure %[2]s.%[3]d</a> `, match, chapter, n)
	})
}

// linkChapters turns each mention of a chapter into a link.
func (p *page) linkChapters(html string) string {
	return chapterMention.ReplaceAllStringFunc(html, func(match string) string {
		if strings.HasPrefix(match, "<") {
			return match
		}
		return mentionedChapter.ReplaceAllStringFunc(match, func(words string) string {
			file := chapterFile(p.repository, mentionedChapter.FindStringSubmatch(words)[1])
			if file == "" {
				return words
			}
			return fmt.Sprintf(`<a class="mention" href="%s">%s</a>`, p.follow(path.Base(file)), words)
		})
	})
}

// chapterFile returns the file of the chapter with this number, or "".
func chapterFile(repository fs.FS, number string) string {
	if files, _ := fs.Glob(repository, fmt.Sprintf("%s%02s-*.md", folder, number)); len(files) > 0 {
		return files[0]
	}
	return ""
}
