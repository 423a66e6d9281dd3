package timeline

import (
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"

	"balsa/kv/history"
	"balsa/kv/history/internal/filetime"
)

// entry is a line of the list of all operations and events.
type entry struct {
	class     string
	from, to  int64 // to is 0 if there was no response
	who, text string
}

// pack returns the operations and events in the order of their start, as lines of seven fields
// that are separated by tabs, compressed. 100,000 operations take a few MB. Printable
// texts contain no such separators.
func pack(h history.History, c history.Contradiction) (string, error) {
	needed := map[history.Operation]string{}
	for _, op := range c.Operations {
		needed[op] = "needed"
	}
	if len(needed) > 0 {
		needed[c.Last] = "wrong"
	}
	entries := make([]entry, 0, len(h.Operations)+len(h.Events))
	for _, op := range h.Operations {
		e := entry{class: needed[op], from: op.Call, to: op.Return}
		if op.Output.Outcome == history.Unknown {
			e.to = 0
		}
		e.who, e.text = split(op)
		entries = append(entries, e)
	}
	for _, e := range h.Events {
		entries = append(entries, entry{class: "event", from: e.Start, to: e.End, who: e.Source, text: e.Text})
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.from, b.from) })

	var packed strings.Builder
	encoder := base64.NewEncoder(base64.StdEncoding, &packed)
	compressor := gzip.NewWriter(encoder)
	clock := filetime.Of(h)
	for _, e := range entries {
		length := ""
		if e.to > e.from {
			length = cmp.Or(clock.Duration(e.from, e.to), "to "+clock.Format(e.to))
		}
		if _, err := fmt.Fprintf(compressor, "%s\t%d\t%d\t%s\t%s\t%s\t%s\n", e.class, e.from, e.to, clock.Format(e.from), length, e.who, e.text); err != nil {
			return "", err
		}
	}
	for _, c := range []io.Closer{compressor, encoder} {
		if err := c.Close(); err != nil {
			return "", err
		}
	}
	return packed.String(), nil
}

// filterFor returns the key of an operation as it appears in the list.
func filterFor(op history.Operation) string {
	if op.Input.Kind == history.Transaction {
		return "" // a transaction can have several keys
	}
	read := history.Input{Kind: history.Get, Key: op.Input.Key}.String()
	return history.Printable(read[len("get(") : len(read)-len(")")])
}
