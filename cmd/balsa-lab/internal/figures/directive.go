package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"balsa/raft"
)

// A directive begins with "<!-- figure: NAME RUN", and ends with "-->". It draws figures/NAME.svg from
// the lesson or script RUN. With "broken" after RUN, the lesson runs without its rule. An empty line and
// a *caption* follow the directive. Each line in between is one of these, with the lab's step numbers:
//
//	say TEXT                begins a frame with this sentence
//	fail TEXT               the same, for what goes wrong in a broken run
//	servers client n1 n3    the servers to draw from here on, in this order
//	state 5 term commands   the roles and logs after step 5, with these columns
//	events 5-9 vote role    a sequence diagram with these kinds of messages and events
//	votes 9 n1              who has voted for n1, and whether that is a majority
//	copies 8 n1 4           the same for the copies of n1's entry 4 on disk
//	bad REGEXP              marks the matching items of the line above; so do good, late and hide

// client takes the place of a server in a list of servers.
const client = raft.None

// part is a line of a directive that draws something.
type part struct {
	verb string
	// sentence begins a new frame, unless it is empty. If fails, it tells what has gone wrong.
	sentence string
	fails    bool
	// first and last are the steps, and words the rest of the line.
	first, last int
	words       []string
	servers     []raft.NodeID
	marks       []mark
	// items are the descriptions of everything that could be marked.
	items []string
}

// mark hides or stresses the items of a part whose descriptions match.
type mark struct {
	verb    string
	pattern *regexp.Regexp
}

// vocabulary has the words that may follow the steps, for each verb that draws. The verbs of
// majority.go take a server instead.
var vocabulary = map[string]string{
	"state":  "term commands commit state voters reaches cut message client",
	"events": "client request vote prevote entries heartbeat reply read role votedFor commit disk timer crash term round revision sent",
	"votes":  "",
	"copies": "",
}

// parse reads a directive, and performs its run.
func parse(directive string) (*figure, error) {
	header, body, _ := strings.Cut(directive, "\n")
	words := strings.Fields(header)
	broken := len(words) == 3 && words[2] == "broken"
	if len(words) != 2 && !broken {
		return nil, errors.New("want NAME RUN [broken] in the first line")
	}
	r, err := perform(words[1], broken)
	if err != nil {
		return nil, err
	}
	f := &figure{name: words[0], run: r}
	next := &part{}
	for _, s := range r.steps[len(r.steps)-1].servers {
		next.servers = append(next.servers, s.ID)
	}
	for line := range strings.Lines(body) {
		if next, err = f.read(next, strings.TrimSpace(line)); err != nil {
			return nil, fmt.Errorf("%q: %w", strings.TrimSpace(line), err)
		}
	}
	if len(f.parts) == 0 || f.parts[0].sentence == "" || next.sentence != "" {
		return nil, errors.New("each frame needs a sentence, and then something to draw")
	}
	if broken != slices.ContainsFunc(f.parts, func(p *part) bool { return p.fails }) {
		return nil, errors.New("a broken run, and only a broken run, needs a frame that begins with fail")
	}
	return f, nil
}

// read reads a line. next collects the settings for the next part.
func (f *figure) read(next *part, line string) (_ *part, err error) {
	verb, rest, _ := strings.Cut(line, " ")
	if _, draws := vocabulary[verb]; draws {
		f.parts = append(f.parts, next)
		return &part{servers: next.servers}, next.read(verb, rest, len(f.run.steps)-1)
	}
	switch verb {
	case "say", "fail":
		next.sentence, next.fails = rest, verb == "fail"
	case "servers":
		next.servers, err = parseServers(strings.Fields(rest))
	case "hide", "bad", "good", "late":
		pattern, err := regexp.Compile(rest)
		if err != nil || len(f.parts) == 0 {
			return nil, errors.Join(err, errors.New("want a regular expression, below the line that it applies to"))
		}
		p := f.parts[len(f.parts)-1]
		p.marks = append(p.marks, mark{verb, pattern})
	default:
		err = errors.New("unknown verb")
	}
	return next, err
}

func (p *part) read(verb, rest string, lastStep int) error {
	steps, rest, _ := strings.Cut(rest, " ")
	first, last, isRange := strings.Cut(steps, "-")
	if !isRange {
		last = first
	}
	p.verb, p.words = verb, strings.Fields(rest)
	p.first, _ = strconv.Atoi(first)
	p.last, _ = strconv.Atoi(last)
	if p.first < 1 || p.first > p.last || p.last > lastStep || isRange && verb != "events" {
		return fmt.Errorf("want a step from 1 to %d; only events takes a range", lastStep)
	}
	for _, word := range p.words {
		if known := strings.Fields(vocabulary[verb]); len(known) > 0 && !slices.Contains(known, word) {
			return fmt.Errorf("%s is not one of %v", word, known)
		}
	}
	return nil
}

func parseServers(names []string) (ids []raft.NodeID, err error) {
	for _, name := range names {
		id := client
		if _, err := fmt.Sscanf(name, "n%d", &id); err != nil && name != "client" {
			return nil, fmt.Errorf("%s is no server", name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func nameOf(id raft.NodeID) string {
	if id == client {
		return "client"
	}
	return id.String()
}

func (p *part) shows(word string) bool { return slices.Contains(p.words, word) }

// markOf returns the verb of the first mark that matches the description of an item, or "".
func (p *part) markOf(format string, args ...any) string {
	item := fmt.Sprintf(format, args...)
	p.items = append(p.items, item)
	for _, m := range p.marks {
		if m.pattern.MatchString(item) {
			return m.verb
		}
	}
	return ""
}

// checkMarks fails if a mark matches nothing: then the run no longer shows what the figure says.
func (p *part) checkMarks() error {
	for _, m := range p.marks {
		if !slices.ContainsFunc(p.items, m.pattern.MatchString) {
			return fmt.Errorf("%s %s matches none of:\n\t%s", m.verb, m.pattern, strings.Join(p.items, "\n\t"))
		}
	}
	return nil
}
