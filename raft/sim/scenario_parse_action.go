package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
)

// parseAction parses an action without its time.
func parseAction(words []string) (Action, error) {
	if len(words) == 0 {
		return Action{}, errors.New("an action is missing")
	}
	verb, skip, skips := strings.Cut(words[0], "+")
	a := Action{Verb: Verb(verb)}
	form, known := forms[a.Verb]
	if !known || skips && a.Verb != Next {
		return a, fmt.Errorf("unknown action %q", words[0])
	}
	if a.Verb != Next {
		return a, a.readRest(form, words[1:])
	}
	if skips {
		n, err := isNumber.parse(skip)
		if err != nil || n == 0 {
			return a, fmt.Errorf("%q: want a number after the +", words[0])
		}
		a.skip = int(n)
	}
	return a, a.readOverride(words[1:])
}

// readLocation parses the location of an action, and returns the words after it.
func (a *Action) readLocation(w location, words []string) ([]string, error) {
	var err error
	switch {
	case w == anywhere, w == someLinks && (len(words) == 0 || !strings.Contains(words[0], ">")):
		return words, nil
	case len(words) == 0:
		return nil, errors.New("the node or link is missing")
	case w == atNode:
		a.node, err = parseNode(words[0])
	default:
		var l Link
		l, err = parseLink(words[0], w == someLinks)
		a.node, a.peer = l.From, l.To
	}
	return words[1:], err
}

func (a *Action) readRest(form form, words []string) error {
	words, err := a.readLocation(form.location, words)
	if err != nil {
		return err
	}
	switch a.Verb {
	case Cut:
		return a.readCut(words)
	case Change:
		return a.readChange(words)
	case Deliver, Copy, Lose, shorten:
		if len(words) == 0 {
			return errors.New("the kind of message is missing")
		}
		if a.kind, err = parseKind(words[0]); err != nil {
			return err
		}
		words = words[1:]
	case DeliverAll, LoseAll:
		if len(words) > 0 {
			a.kind, err = parseKind(words[0])
			words = words[1:]
		}
	case Write, Log:
		words = slices.DeleteFunc(slices.Clone(words), func(word string) bool {
			text, is := strings.CutPrefix(word, a.Verb.text()+"=")
			if is {
				a.text = text
			}
			return is
		})
	}
	if err != nil {
		return err
	}
	return readFields(words, form.fields, a)
}

// readOverride parses the location, the point and the value of an override.
func (a *Action) readOverride(words []string) error {
	w := anywhere
	if len(words) > 1 && words[0] != choicePoints[choiceNode].name {
		if w = atNode; strings.Contains(words[0], ">") {
			w = onLink
		}
	}
	words, err := a.readLocation(w, words)
	if err == nil && w == onLink && len(words) > 0 {
		a.kind, err = parseKind(words[0])
		words = words[1:]
	}
	if err != nil {
		return err
	}
	if len(words) == 0 {
		return errors.New("the point is missing")
	}
	for i, p := range choicePoints {
		if p.name != words[0] || p.location != w {
			continue
		}
		a.point, a.value = choicePoint(i), 1
		switch {
		case p.unit == isFlag && len(words) == 1:
			return nil
		case p.unit != isFlag && len(words) == 2:
			a.value, err = p.unit.parse(words[1])
			return err
		}
		return fmt.Errorf("%q needs a value, unless it is a flag", p.name)
	}
	return fmt.Errorf("unknown point %q at this location", words[0])
}

// readCut parses the links to cut, or the groups of nodes to separate.
func (a *Action) readCut(words []string) error {
	if len(words) > maxNodes*maxNodes {
		return errors.New("too many links")
	}
	if len(words) == 1 && strings.Contains(words[0], "|") {
		return a.readGroups(strings.Split(words[0], "|"))
	}
	for _, word := range words {
		l, err := parseLink(word, false)
		if err != nil {
			return err
		}
		a.links = append(a.links, l)
	}
	return nil
}

func (a *Action) readGroups(groups []string) error {
	group := map[raft.NodeID]int{}
	var all []raft.NodeID
	for i, names := range groups {
		for name := range strings.SplitSeq(names, ",") {
			id, err := parseNode(name)
			if _, twice := group[id]; err != nil || twice {
				return fmt.Errorf("unknown or repeated node %q", name)
			}
			if len(all) == maxNodes {
				return errors.New("too many nodes")
			}
			group[id] = i
			all = append(all, id)
		}
	}
	for _, from := range all {
		for _, to := range all {
			if group[from] != group[to] {
				a.links = append(a.links, Link{from, to})
			}
		}
	}
	return nil
}

func (a *Action) readChange(words []string) error {
	a.change = &memberChange{}
	seen := map[string]bool{}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		if seen[name] {
			return fmt.Errorf("repeated word %q", name)
		}
		seen[name] = true
		switch name {
		case "base-index":
			v, err := isNumber.parse(value)
			if err != nil {
				return err
			}
			a.change.baseIndex = raft.Index(v)
		case "set", "remove":
			for one := range strings.SplitSeq(value, ",") {
				if err := a.change.read(name, one); err != nil {
					return err
				}
			}
		default:
			return fmt.Errorf("unknown word %q", word)
		}
	}
	return nil
}

// read parses a server to set or to remove.
func (c *memberChange) read(name, word string) error {
	if name == "remove" {
		id, err := parseNode(word)
		c.remove = append(c.remove, id)
		return err
	}
	var s changedServer
	server, role, said := strings.Cut(word, ":")
	if s.voter = role == "voter"; said && !s.voter {
		return fmt.Errorf("%q: want :voter, or nothing for a learner", word)
	}
	server, disk, said := strings.Cut(server, "#")
	if said {
		n, err := isNumber.parse(disk)
		if err != nil || n == 0 {
			return fmt.Errorf("%q: want the number of a disk after the #", word)
		}
		s.disk = int(n)
	}
	var err error
	s.id, err = parseNode(server)
	c.set = append(c.set, s)
	return err
}
