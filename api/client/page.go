package client

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"net/url"
	"strconv"
	"time"

	"balsa/api/wire"
)

// decodePage parses a [wire.Page]. With that type, it would take twice as long: package json
// would fill each item by reflection, with strings that must be copied again.
func decodePage(answer *answer) (Page, error) {
	result := struct {
		Revision uint64    `json:"revision"`
		Items    pageItems `json:"items"`
		Next     string    `json:"next"`
	}{Items: make(pageItems, 0, min(bytes.Count(answer.body, []byte("\n")), maxPageItems))} // an item is a line
	err := json.Unmarshal(answer.body, &result, jsontext.AllowDuplicateNames(true))
	if err != nil || result.Revision == 0 || result.Next != "" && len(result.Items) == 0 {
		return Page{}, answer.malformed(err)
	}
	for i := range result.Items {
		result.Items[i].Applied = result.Revision
	}
	return Page{Items: result.Items, Revision: result.Revision, More: result.Next != ""}, nil
}

// guessNext returns the options for the page after this one, without decoding it: nodes send "next"
// in the last line.
func guessNext(answer *answer, options ListOptions) (_ ListOptions, found bool) {
	body := bytes.TrimSpace(answer.body)
	var end struct {
		Next string `json:"next"`
	}
	lastLine := body[bytes.LastIndexByte(body, '\n')+1:]
	if !bytes.HasPrefix(lastLine, []byte(`"next"`)) || json.Unmarshal(append([]byte("{"), lastLine...), &end) != nil {
		return options, false
	}
	next, err := url.Parse(end.Next)
	if err != nil {
		return options, false
	}
	options.After = []byte(next.Query().Get("after"))
	options.MinRevision, err = strconv.ParseUint(answer.header.Get(wire.HeaderAppliedIndex), 10, 64)
	return options, err == nil
}

// maxPageItems is the highest ListOptions.Limit.
const maxPageItems = 10_000

// pageItems is an array of [wire.Item].
type pageItems []Item

var errNoItems = errors.New("the items of the page are not an array of objects")

// UnmarshalJSONFrom implements [json.UnmarshalerFrom].
func (items *pageItems) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() == 'n' {
		return d.SkipValue()
	}
	return readAll(d, '[', ']', func() error {
		*items = append(*items, Item{})
		item := &(*items)[len(*items)-1]
		return readAll(d, '{', '}', func() error { return item.readField(d) })
	})
}

// readAll reads an array or an object, and calls read for each of its elements or fields.
func readAll(d *jsontext.Decoder, begin, end jsontext.Kind, read func() error) error {
	first, err := d.ReadToken()
	if err == nil && first.Kind() != begin {
		err = errNoItems
	}
	for err == nil && d.PeekKind() != end {
		err = read()
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

// readField reads a field of a [wire.Item].
func (item *Item) readField(d *jsontext.Decoder) error {
	name, err := d.ReadValue()
	if err != nil {
		return err
	}
	if bytes.IndexByte(name, '\\') >= 0 {
		name = bytes.Clone(name)
		_ = name.Format() // removes needless escapes; it is valid
	}
	switch string(name) {
	case `"key"`:
		item.Key, err = readText(d)
	case `"value"`:
		item.Value, err = readText(d)
	case `"revision"`:
		item.Revision, err = readNumber(d)
	case `"session"`:
		item.Session, err = readNumber(d)
	case `"ttl"`:
		item.TTL, err = readDuration(d)
	case `"key_base64"`:
		err = json.UnmarshalDecode(d, &item.Key)
	case `"value_base64"`:
		err = json.UnmarshalDecode(d, &item.Value)
	default:
		err = d.SkipValue()
	}
	return err
}

// readText returns the content of a string, which is not nil.
func readText(d *jsontext.Decoder) ([]byte, error) {
	quoted, err := d.ReadValue()
	if err != nil {
		return nil, err
	}
	if quoted.Kind() == '"' && bytes.IndexByte(quoted, '\\') < 0 {
		return bytes.Clone(quoted[1 : len(quoted)-1]), nil
	}
	return jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
}

func readDuration(d *jsontext.Decoder) (time.Duration, error) {
	text, err := readText(d)
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(string(text))
}

func readNumber(d *jsontext.Decoder) (uint64, error) {
	number, err := d.ReadValue()
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(number), 10, 64)
}
