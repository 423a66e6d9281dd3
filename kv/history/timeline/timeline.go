// Package timeline writes a checked history as an HTML page. It is public for use in your own programs.
//
// The page answers in this order: which response is wrong, which operations prove it, what
// happened to the cluster at that time, and what the other clients did. It is one file
// without references to others, so that a CI job can keep it.
//
// The first three parts are HTML that this package writes. Only the list of all operations
// needs a script. It is compressed inside the page, and unpacked after the rest is visible.
//
// Files: timeline.go (the page), contradiction.go and band.go (its diagrams), axis.go (their
// axis), recording.go (the list), page.html, page.css and page.js.
package timeline

import (
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"os"
	"slices"

	"balsa/kv/history"
	"balsa/kv/history/internal/filetime"
	"balsa/raft/view"
)

//go:embed page.html page.css page.js
var files embed.FS

var page = template.Must(template.ParseFS(files, "page.html"))

// content is the data of page.html.
type content struct {
	Result        string
	Operations    int
	Duration      string         // empty if it is not known
	Contradiction *contradiction // nil if there is none
	Band          band
	Filter        string        // the first filter of the list
	Recording     template.HTML // base64, which needs no escaping

	Style  template.CSS
	Script template.JS
}

// WriteFile calls [Write] for a new file.
func WriteFile(path, result string, h history.History, c history.Contradiction) error {
	file, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("timeline: %w", err)
	}
	return errors.Join(Write(file, result, h, c), file.Close())
}

// Write writes the page. The result is a sentence about the whole history, such
// as that of [history.Verdict]. Without a contradiction, c is empty.
func Write(w io.Writer, result string, h history.History, c history.Contradiction) error {
	result, h.Events = history.Printable(result), slices.Clone(h.Events)
	for i := range h.Events {
		e := &h.Events[i]
		e.Source, e.Text = history.Printable(e.Source), history.Printable(e.Text)
	}
	recording, err := pack(h, c)
	if err != nil {
		return fmt.Errorf("timeline: %w", err)
	}
	all := wholeRecording(h)
	data := content{
		Result: result, Operations: len(h.Operations), Duration: filetime.Of(h).Duration(all.start(), all.end()),
		Band: newBand(h, c, all), Recording: template.HTML(recording),
		Style: template.CSS(read(view.Files, "diagram.css") + read(files, "page.css")), Script: template.JS(read(files, "page.js")),
	}
	if len(c.Operations) > 0 {
		data.Contradiction, data.Filter = newContradiction(c, h.Events, filetime.Of(h)), filterFor(c.Last)
	}
	return page.Execute(w, data)
}

// read returns an embedded file.
func read(from embed.FS, name string) string {
	text, err := from.ReadFile(name)
	if err != nil {
		panic(err) // the name is a constant
	}
	return string(text)
}
