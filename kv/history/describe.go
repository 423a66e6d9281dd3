package history

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// String returns the request and the response as text, without the times.
func (o Operation) String() string {
	by := o.client()
	if o.NodeName != "" {
		by += " on node " + shownName(o.NodeName)
	} else if o.Node != 0 {
		by += fmt.Sprintf(" on node %d", o.Node)
	}
	return Printable(by + ": " + o.Input.describe(o.comparesValue()) + " -> " + o.Output.describe(o.Input.Kind))
}

func (o Operation) client() string {
	if o.ClientName != "" {
		return "client " + shownName(o.ClientName)
	}
	return fmt.Sprintf("client %d", o.Client)
}

// shownName returns the name of a client or node. It contains no ": ", which ends this part of
// a line.
func shownName(name string) string {
	if len(name) > maxShownText {
		name = strings.ToValidUTF8(name[:maxShownText], "") + "..."
	}
	return Printable(strings.ReplaceAll(name, ": ", ":"))
}

// comparesValue reports whether the request includes an expected value, not a revision. The
// value may be empty. Then only a response shows that the store has no revisions.
func (o Operation) comparesValue() bool {
	isAnswered := o.Output.Outcome == OK || o.Output.Outcome == Conflict
	isEmpty := isAnswered && o.Input.Expected == 0 && o.Output.Revision == 0
	return o.Input.Kind.compares() && (o.Input.From != "" || isEmpty)
}

// String returns the operation as a call: put("key", "value").
func (in Input) String() string { return in.describe(in.From != "") }

func (in Input) describe(comparesValue bool) string {
	arguments := []string{in.Key.quotedKey()}
	switch {
	case comparesValue:
		arguments = append(arguments, "from "+in.From.quoted())
	case in.Kind.compares():
		arguments = append(arguments, fmt.Sprintf("at %d", in.Expected))
	case in.MinRevision != 0:
		arguments = append(arguments, fmt.Sprintf("revision %d or later", in.MinRevision))
	}
	if shapes[Values][in.Kind].request&fieldValue != 0 || in.Kind == Add {
		arguments = append(arguments, in.Value.quoted())
	}
	if in.Kind == Transaction {
		return fmt.Sprintf("%s(%s)", in.Kind, in.Steps.withPlainKeys().shortSteps())
	}
	return fmt.Sprintf("%s(%s)", in.Kind, strings.Join(arguments, ", "))
}

// String describes the response to a read.
func (out Output) String() string { return out.describe(Get) }

// describe describes the response to a request of this kind.
func (out Output) describe(kind Kind) string {
	at := ""
	if out.Revision != 0 {
		at = fmt.Sprintf(" at %d", out.Revision)
	}
	switch {
	case out.Outcome == Conflict:
		return "conflict" + strings.Replace(at, "at", "with", 1)
	case out.Outcome == Unknown && at != "":
		return "done" + at + ", or never"
	case out.Outcome != OK:
		return string(out.Outcome)
	case out.Values != "" && kind == Transaction:
		return out.Values.shortSteps()
	case out.Values != "":
		return out.Values.short()
	case kind.reads() && out.Found:
		return out.Value.quoted() + at
	case kind.reads():
		return "absent"
	case kind.deletes() && !out.Found && at != "":
		return "nothing there," + at
	}
	return "done" + at
}

// maxShownText is the length at which keys and values are cut, in bytes.
const maxShownText = 40

// short returns the list, without its middle if it is long: what is new is at its end.
func (l List) short() string { return shortened(l.readable()) }

var jsonString = regexp.MustCompile(`"([^"\\]|\\.)*"`)

// readable returns the list without the escapes that only JSON needs, such as \u0026 for &.
func (l List) readable() string {
	if !strings.Contains(string(l), `\`) {
		return string(l)
	}
	return jsonString.ReplaceAllStringFunc(string(l), func(s string) string { return quote(string(unquoted([]byte(s)))) })
}

// withPlainKeys returns the steps of a transaction with keys as in [Text.quotedKey].
func (l List) withPlainKeys() List {
	steps, err := parseList([]byte(l))
	if err != nil {
		return l
	}
	for _, step := range steps {
		if _, key := partsOf(step); key != "" {
			step.([]any)[1] = key.unwrapped()
		}
	}
	return ListOf(steps...)
}

// maxShownSteps is the length at which transactions are cut.
const maxShownSteps = 32

// shortSteps returns the steps or results of a transaction. It shortens each of them, because any
// can be the wrong one.
func (l List) shortSteps() string {
	var steps []json.RawMessage
	if len(l) <= 2*maxShownText || json.Unmarshal([]byte(l), &steps) != nil || len(steps) > maxShownSteps {
		return l.short()
	}
	parts := make([]string, len(steps))
	for i, step := range steps {
		parts[i] = List(step).short()
	}
	return "[" + strings.Join(parts, ",") + "]"
}

func shortened[T ~string | ~[]byte](text T) string {
	if len(text) <= 2*maxShownText {
		return string(text)
	}
	start, end := string(text[:maxShownText]), string(text[len(text)-maxShownText:])
	return strings.ToValidUTF8(start, "") + " ... " + strings.ToValidUTF8(end, "")
}

// quoted returns the text in quotes, without its middle if it is long: a test may append to a
// value, so that only the ends differ.
func (t Text) quoted() string {
	if len(t) <= maxShownText {
		return quote(string(t))
	}
	start, end := string(t[:maxShownText/2]), string(t[len(t)-maxShownText/2:])
	if utf8.ValidString(string(t)) {
		start, end = strings.ToValidUTF8(start, ""), strings.ToValidUTF8(end, "")
	}
	return fmt.Sprintf("%s...%s (%d bytes)", quote(start), quote(end), len(t))
}

// quotedKey quotes a key. A string from a Jepsen file already has quotes, and does not get a second pair. Values do get
// both pairs, because the violation may be that 1 was written and "1" was read.
func (t Text) quotedKey() string { return t.unwrapped().quoted() }

// quote uses backquotes for a text that contains quotes, so that it appears as in its file.
func quote(s string) string {
	if strings.Contains(s, `"`) && strconv.CanBackquote(s) {
		return "`" + s + "`"
	}
	return strconv.Quote(s)
}

// maxShownKeys is the number of keys that name a group of transactions.
const maxShownKeys = 3

// describeKeys returns a text such as `key "x"` for the object that the operations use. For transactions, it lists the
// keys of their steps, unless the file has given the whole database a key.
func describeKeys(key Text, operations []*Operation) string {
	if key != "" && !slices.ContainsFunc(workloads, func(w workload) bool { return w.object == key }) {
		operations = nil
	}
	var names []string
	for _, op := range operations {
		for _, step := range op.Input.Steps.elements() {
			if _, key := partsOf(step); !slices.Contains(names, key.quotedKey()) {
				names = append(names, key.quotedKey())
			}
			if len(names) > maxShownKeys {
				return "keys " + strings.Join(names[:maxShownKeys], ", ") + " and others"
			}
		}
	}
	switch len(names) {
	case 0:
		return "key " + quote(string(key.unwrapped()))
	case 1:
		return "key " + names[0]
	}
	return "keys " + strings.Join(names, ", ")
}
