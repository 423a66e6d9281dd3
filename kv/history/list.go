package history

import (
	"encoding/json"
	"fmt"
)

// List is a list of texts, such as the elements of a set. It is a string of JSON, so that
// operations can be compared. In a file, it is a JSON array.
//
// Lists may contain null and other lists: a transaction is a list of steps.
type List string

// ListOf returns a list. Its elements are of type [Text], string, []any or nil.
func ListOf(elements ...any) List {
	b, err := json.Marshal(withTexts(elements))
	if err != nil {
		panic(fmt.Sprintf("history: an element of a list has a wrong type: %v", err))
	}
	return List(b)
}

// withTexts replaces strings by texts, which may contain any bytes.
func withTexts(elements []any) []any {
	replaced := make([]any, len(elements))
	for i, e := range elements {
		switch e := e.(type) {
		case string:
			replaced[i] = Text(e)
		case []any:
			replaced[i] = withTexts(e)
		default:
			replaced[i] = e
		}
	}
	return replaced
}

// elements is the inverse of ListOf: it returns values of the types Text, []any and nil.
func (l List) elements() []any {
	if l == "" {
		return nil
	}
	elements, err := parseList([]byte(l))
	if err != nil {
		panic(fmt.Sprintf("history: not a list: %v", err))
	}
	return elements
}

func parseList(b []byte) ([]any, error) {
	var elements []any
	err := json.Unmarshal(b, &elements)
	for i := 0; i < len(elements) && err == nil; i++ {
		elements[i], err = element(elements[i])
	}
	return elements, err
}

// element converts an element from its form in JSON.
func element(v any) (any, error) {
	switch v := v.(type) {
	case nil:
		return nil, nil
	case string:
		return Text(v), nil
	case []any:
		for i := range v {
			var err error
			if v[i], err = element(v[i]); err != nil {
				return nil, err
			}
		}
		return v, nil
	case map[string]any:
		b, err := json.Marshal(v)
		if err != nil {
			return nil, err
		}
		var t Text
		err = t.UnmarshalJSON(b)
		return t, err
	}
	return nil, fmt.Errorf("%v instead of a string or a list", v)
}

// texts returns all texts in the list and in the lists that it contains.
func (l List) texts() []Text {
	var all []Text
	var add func(elements []any)
	add = func(elements []any) {
		for _, e := range elements {
			switch e := e.(type) {
			case Text:
				all = append(all, e)
			case []any:
				add(e)
			}
		}
	}
	add(l.elements())
	return all
}

// MarshalJSON implements [json.Marshaler].
func (l List) MarshalJSON() ([]byte, error) {
	if l == "" {
		return []byte("[]"), nil
	}
	return []byte(l), nil
}

// UnmarshalJSON implements [json.Unmarshaler].
func (l *List) UnmarshalJSON(b []byte) error {
	elements, err := parseList(b)
	if len(elements) > 0 {
		*l = ListOf(elements...)
	}
	return err
}

// inner returns the elements as text that can be compared: that of a longer list begins
// with that of a shorter one if the list itself does.
func (l List) inner() string {
	if len(l) <= len("[]") {
		return ""
	}
	return "," + string(l[1:len(l)-1])
}
