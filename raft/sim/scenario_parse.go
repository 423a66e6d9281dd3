package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"balsa/raft"
	"balsa/raft/platform"
)

// ParseWorld returns the scenario of a script without its actions. command is the line "world"
// and input the line "core", which may be empty.
func ParseWorld(command, input string) (Scenario, error) {
	return ParseScenario([]byte("balsa scenario 1\n" + command + " by-hand max-nodes=9 ticks=1\n" +
		cmp.Or(input, "core") + " election-ticks=10 heartbeat-ticks=3 max-promotion-lag=2\n"))
}

// ParseScenario parses a scenario and validates it. Its memory use is at most
// proportional to the length of the text.
func ParseScenario(text []byte) (Scenario, error) {
	var s Scenario
	if len(text) > MaxScenarioBytes {
		return s, fmt.Errorf("sim: the scenario has %d bytes: at most %d are allowed", len(text), MaxScenarioBytes)
	}
	p := parser{s: &s}
	number := 0
	for line := range bytes.Lines(platform.PlainText(text)) {
		number++
		words := strings.Fields(string(line))
		// A "#" inside a word is not a comment: n2#1 is a node with the number of its
		// disk.
		if i := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' }); i >= 0 {
			words = words[:i]
		}
		if words = currentWords(words); len(words) == 0 {
			continue
		}
		if err := p.line(words); err != nil {
			return Scenario{}, fmt.Errorf("sim: line %d of the scenario: %w", number, err)
		}
	}
	if p.state < readingActions {
		return Scenario{}, fmt.Errorf("sim: a scenario begins with the line %q, a line for the world and one for the core", scenarioMagic)
	}
	if n := len(s.Actions); s.ByHand && s.Ticks == 0 {
		s.Ticks = 1
		if n > 0 {
			s.Ticks += int(s.Actions[n-1].at / oneTick)
		}
	}
	return s, s.validate()
}

// parser parses a scenario line by line.
type parser struct {
	s     *Scenario
	state parserState
}

type parserState uint8

const (
	readingMagic parserState = iota
	readingWorld
	readingCore
	readingActions
	readingNothing
)

func (p *parser) line(words []string) error {
	switch p.state {
	case readingMagic:
		if strings.Join(words, " ") != scenarioMagic {
			return fmt.Errorf("want %q", scenarioMagic)
		}
	case readingWorld:
		p.s.keys = 1
		if words[0] != "world" {
			return errors.New("want a line that begins with world")
		}
		if err := readFields(words[1:], worldFields, p.s); err != nil {
			return err
		}
		if p.s.Servers == 0 {
			p.s.Servers = p.s.nodes
		}
	case readingCore:
		if words[0] != "core" {
			return errors.New("want a line that begins with core")
		}
		if err := readFields(words[1:], coreFields(), &p.s.Core); err != nil {
			return err
		}
	case readingActions:
		if words[0] != "end" {
			if len(p.s.Actions) == maxActions {
				return fmt.Errorf("more than %d actions", maxActions)
			}
			at, words, err := p.time(words)
			if err != nil {
				return err
			}
			a, err := parseAction(words)
			a.at = at
			p.s.Actions = append(p.s.Actions, a)
			return err
		}
		if err := p.end(words[1:]); err != nil {
			return err
		}
	default:
		return errors.New("remove the lines after the end")
	}
	p.state++
	return nil
}

func (p *parser) end(words []string) error {
	if len(words) < 2 || len(words[0]) != 16 {
		return errors.New("want end, a hash of 16 digits, and then either clean or violates and the name of a rule")
	}
	state, err := strconv.ParseUint(words[0], 16, 64)
	if err != nil {
		return fmt.Errorf("invalid hash %q: %w", words[0], err)
	}
	e := &Ending{state: state}
	switch {
	case words[1] == "clean" && len(words) == 2:
	case words[1] == "violates" && len(words) > 2:
		e.Rule = strings.Join(words[2:], " ")
	default:
		return fmt.Errorf("invalid result %q: want clean, or violates and the name of a rule", strings.Join(words[1:], " "))
	}
	p.s.Ending = e
	return nil
}

// readFields parses fields such as nodes=3.
func readFields[T any](words []string, fields []field[T], to *T) error {
	seen := map[string]bool{}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		i := slices.IndexFunc(fields, func(f field[T]) bool { return f.name == name })
		if i < 0 || seen[name] {
			return fmt.Errorf("unknown or repeated word %q", word)
		}
		seen[name] = true
		v, err := fields[i].unit.parse(value)
		if err != nil {
			return fmt.Errorf("%q: %w", word, err)
		}
		fields[i].set(to, v)
	}
	return nil
}

// time parses the time at the beginning of an action, and returns the words after it. In
// a world moved by hand the time is optional: the default is one tick after the previous
// action.
func (p *parser) time(words []string) (Time, []string, error) {
	at, err := isTime.parse(words[0])
	switch {
	case err == nil:
		return Time(at), words[1:], nil
	case !p.s.ByHand:
		return 0, nil, err
	}
	last := Time(0)
	if n := len(p.s.Actions); n > 0 {
		last = p.s.Actions[n-1].at
	}
	return last + oneTick, words, nil
}

func parseNode(word string) (raft.NodeID, error) {
	if len(word) == 2 && word[0] == 'n' && word[1] >= '1' && word[1] <= '0'+maxNodes {
		return raft.NodeID(word[1] - '0'), nil
	}
	return raft.None, fmt.Errorf("unknown node %q: choose n1 to n%d", word, maxNodes)
}

// parseLink parses a link. If several links are allowed, either end can be empty.
func parseLink(word string, several bool) (l Link, err error) {
	from, to, _ := strings.Cut(word, ">")
	if from != "" || !several {
		l.From, err = parseNode(from)
	}
	if err == nil && (to != "" || !several) {
		l.To, err = parseNode(to)
	}
	return l, err
}

// parseTerms parses the terms of the entries of a log.
func parseTerms(text string) ([]raft.Term, error) {
	var terms []raft.Term
	for word := range strings.SplitSeq(text, ",") {
		n, err := digits(word, 4)
		if term := raft.Term(n); err != nil || len(terms) == 0 && term != 1 || len(terms) > 0 && term < terms[len(terms)-1] {
			return nil, fmt.Errorf("invalid terms %q: they must begin with 1 and not decrease", text)
		}
		terms = append(terms, raft.Term(n))
	}
	return terms, nil
}

func parseKind(word string) (messageKind, error) {
	if i := slices.Index(messageKinds[:], word); i > 0 {
		return messageKind(i), nil
	}
	return noMessage, fmt.Errorf("unknown kind of message %q: choose from %s", word, strings.Join(messageKinds[1:], ", "))
}

// parse is the inverse of format. A time may have fewer decimals.
func (u unit) parse(text string) (int64, error) {
	switch u {
	case isFlag:
		if text != "" {
			return 0, fmt.Errorf("a flag takes no value, but got %q", text)
		}
		return 1, nil
	case isServer:
		id, err := parseNode(text)
		return int64(id), err
	case isTime:
		whole, part, _ := strings.Cut(text, ".")
		n, err := digits(whole, 7)
		if err != nil || len(part) > 3 || strings.HasSuffix(text, ".") {
			return 0, fmt.Errorf("invalid time %q: want ticks, with up to three decimals", text)
		}
		if part == "" {
			return n * int64(oneTick), nil
		}
		m, err := digits((part + "00")[:3], 3)
		if err != nil {
			return 0, fmt.Errorf("invalid time %q: want ticks, with up to three decimals", text)
		}
		return n*int64(oneTick) + m, nil
	}
	n, err := digits(text, 18)
	if err != nil {
		return 0, fmt.Errorf("invalid number %q", text)
	}
	return n, nil
}

// digits parses a number that consists of at most the given number of digits.
func digits(text string, most int) (int64, error) {
	if len(text) == 0 || len(text) > most || strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' }) {
		return 0, errors.New("not a number")
	}
	return strconv.ParseInt(text, 10, 64)
}
