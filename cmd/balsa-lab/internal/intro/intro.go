// Package intro is chapter 0 of the book, "Raft in ten minutes": a story that is recorded from
// the simulator, and then a cluster that the reader can break.
//
// Files: cluster.go (a simulated cluster in which time passes), clients.go (its clients), frame.go
// (what the reader sees of it), story.go (the steps and their sentences), live.go (the reader's own
// cluster), page (the page). The tests write the chapter's Markdown and its pictures.
package intro

import (
	"bytes"
	"embed"
	"encoding/json"
	"io/fs"
	"path"
)

//go:embed page/[0-9]*.html page/[a-z]*.js page/[a-z]*.css
var page embed.FS

// Files returns the files of the chapter, by their paths in the lab's site. The page has the
// address of the chapter's Markdown in the book, and replaces it. Text is that Markdown as HTML,
// which the page shows when it is printed.
func Files(text string) (map[string][]byte, error) {
	steps, err := record()
	if err != nil {
		return nil, err
	}
	site := map[string][]byte{}
	if site["book/intro/story.json"], err = json.Marshal(steps); err != nil {
		return nil, err
	}
	entries, err := fs.ReadDir(page, "page")
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		folder := "book/intro/"
		if path.Ext(entry.Name()) == ".html" {
			folder = "book/"
		}
		content, err := page.ReadFile("page/" + entry.Name())
		if err != nil {
			return nil, err
		}
		site[folder+entry.Name()] = bytes.Replace(content, []byte("<!-- text -->"), []byte(text), 1)
	}
	return site, nil
}
