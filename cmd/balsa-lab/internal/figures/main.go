// Command figures draws the figures of the book. It performs the run that each directive in
// docs/book names, and prints the SVG files and the pages that show them as a JSON object, by
// their paths. directive.go describes the directives.
//
// TestFigures in cmd/balsa-lab builds it with the instrumented core, which contains the mutants.
// The working directory must be the root of the module.
//
// Files: directive.go (what to draw), run.go and events.go (what happened), figure.go (the frames),
// state.go, sequence.go and majority.go (the parts of a frame), canvas.go (SVG).
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"balsa/cmd/balsa-lab/internal/book"
	"balsa/raft/platform"
)

// block matches a directive, the image, the caption and the link. The image and the link are generated.
var block = regexp.MustCompile(`(?m)^<!-- figure: ((?s:.*?))-->\n(?:!\[.*\n)?\n(\*[^*]+\*\n)(?:\[Open .*\n)?`)

func main() {
	files, err := drawAll()
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(files)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func drawAll() (map[string]string, error) {
	files := map[string]string{}
	site, err := book.SiteAddress(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	pages, err := filepath.Glob("docs/book/[^.]*.md")
	problems := []error{err}
	for _, page := range pages {
		content, err := os.ReadFile(page)
		if err != nil {
			return nil, err
		}
		text := string(platform.PlainText(content))
		if len(block.FindAllString(text, -1)) != strings.Count(text, "<!-- figure") {
			return nil, fmt.Errorf("%s: each figure needs a directive, an empty line and a *caption*", page)
		}
		files[filepath.ToSlash(page)] = block.ReplaceAllStringFunc(text, func(match string) string {
			m := block.FindStringSubmatch(match)
			image, link, err := add(files, m[1], site)
			if err != nil {
				problems = append(problems, fmt.Errorf("%s: figure %.30q: %w", page, m[1], err))
			}
			return fmt.Sprintf("<!-- figure: %s-->\n%s\n\n%s%s\n", m[1], image, m[2], link)
		})
	}
	return files, errors.Join(problems...)
}

// add adds the figure of a directive to files, and returns its image and its link in Markdown.
func add(files map[string]string, directive, site string) (image, link string, err error) {
	f, err := parse(directive)
	if err != nil {
		return "", "", err
	}
	file := "figures/" + f.name + ".svg"
	if files["docs/book/"+file] != "" {
		return "", "", errors.New("another figure has this name")
	}
	files["docs/book/"+file], err = f.draw()
	address := fmt.Sprintf("%s#%s/%d/%s", site, f.run.name, f.parts[len(f.parts)-1].last, f.run.mutant)
	return fmt.Sprintf("![%s](%s)", f.description(), file), fmt.Sprintf("[Open in the lab](%s)", strings.TrimSuffix(address, "/")), err
}
