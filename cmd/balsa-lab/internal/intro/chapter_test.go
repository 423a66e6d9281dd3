package intro

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/balsa-lab/internal/book"
	"balsa/raft/platform"
)

var update = flag.Bool("update", false, "write the chapter and its pictures in docs/book")

const (
	bookFolder = "../../../../docs/book/"
	// maxAnimationSize keeps the README quick to load.
	maxAnimationSize = 64_000
)

const opening = `# 0. Raft in ten minutes

<!-- This page and its pictures are generated from cmd/balsa-lab/internal/intro, by go generate ./docs. -->

This chapter is best seen [in motion](%s), on the first page of ~balsa lab~ (in a checkout,
~go run ./cmd/balsa lab~). There you go through the steps at your own pace, and end with a cluster that you can break.
Below are the same sentences, with stills. All pictures show a run of the real code.

![Five servers elect a leader, commit a write, and elect another leader when the first one crashes.](intro/raft.svg)
`

const closing = `
That is the whole idea. The pictures leave out the entries that Raft adds to the log for its own purposes, and the
sentences only hint at why all this is safe. The rest of the book, from [chapter 1](01-replicated-logs.md) on,
fills in both.
`

// stills selects the steps that get a picture, by words of their sentences.
var stills = []struct{ file, words string }{
	{"timers", "the ring around it"},
	{"election", "three of five"},
	{"write", "although no server knows"},
	{"crash", "without n1"},
	{"partition", "Two leaders"},
	{"repair", "gives way"},
}

// animated are the sections in the animation, with their captions.
var animated = map[string]string{
	"An election": "A majority elects a leader.",
	"A write":     "A majority commits a write.",
	"A crash":     "The write survives a crash.",
}

func TestChapterIsCurrent(t *testing.T) {
	steps := recorded(t)
	files := map[string]string{}
	site, err := book.SiteAddress(os.DirFS(bookFolder + "../.."))
	if err != nil {
		t.Fatal(err)
	}
	page, section := fmt.Sprintf(strings.ReplaceAll(opening, "~", "`"), site), ""
	var scenes []scene
	var poster scene
	for _, s := range steps {
		if s.Section != section {
			section = s.Section
			page += "\n## " + section + "\n"
		}
		page += "\n" + wrap(s.Sentence)
		if i := slices.IndexFunc(stills, func(still struct{ file, words string }) bool { return strings.Contains(s.Sentence, still.words) }); i >= 0 {
			file := "intro/" + stills[i].file + ".svg"
			files[file] = still(scene{s.last(), section}, s.last().describe())
			page += fmt.Sprintf("\n![%s](%s)\n", s.last().describe(), file)
		}
		if caption := animated[section]; caption != "" {
			for _, f := range s.Frames[:len(s.Frames)-1] { // the next step begins with the last frame
				scenes = append(scenes, scene{f, caption})
			}
			if strings.Contains(s.Sentence, "without n1") {
				poster = scene{s.last(), caption}
			}
		}
	}
	if len(files) != len(stills) || poster.caption == "" {
		t.Fatalf("found the sentences for %d of %d stills, and for the poster %q", len(files), len(stills), poster.caption)
	}
	files["intro/raft.svg"] = animation(scenes[electionTicks-20:], poster) // soon before the first timer runs out
	files["00-ten-minutes.md"] = page + closing
	if size := len(files["intro/raft.svg"]); size > maxAnimationSize {
		t.Errorf("the animation has %d bytes, want at most %d", size, maxAnimationSize)
	}
	for name, want := range files {
		file := bookFolder + name
		if *update {
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := platform.ReadText(file); err != nil || string(got) != want {
			t.Errorf("docs/book/%s is out of date (%v): run go generate ./docs", name, err)
		}
	}
}

// wrap breaks a sentence into lines like those of the other chapters.
func wrap(sentence string) string {
	const width = 120
	if len(sentence) <= width {
		return sentence + "\n"
	}
	end := strings.LastIndex(sentence[:width], " ")
	return sentence[:end] + "\n" + wrap(sentence[end+1:])
}

// describe returns the text for a reader who cannot see the picture.
func (f frame) describe() string {
	var parts []string
	for _, s := range f.Servers {
		var log []string
		for _, e := range s.Log {
			log = append(log, e.Text)
		}
		part := fmt.Sprintf("%s: %s", s.ID, s.Role)
		if log != nil {
			part += ", with " + strings.Join(log, ", ")
		}
		parts = append(parts, part+".")
	}
	return strings.Join(parts, " ")
}
