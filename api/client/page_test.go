package client

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"balsa/api/wire"
)

// decodeByReflection is what decodePage must agree with.
func decodeByReflection(body []byte) (Page, error) {
	var result wire.Page
	err := json.Unmarshal(body, &result)
	page := Page{Items: make([]Item, len(result.Items)), Revision: result.Revision, More: result.Next != ""}
	for i, item := range result.Items {
		key, value := item.Bytes()
		page.Items[i] = Item{Key: key, Value: value, Revision: item.Revision, Applied: result.Revision, Session: item.Session}
	}
	return page, err
}

func FuzzPageHasWhatWasSent(f *testing.F) {
	for _, value := range []string{"", "text", "\"\\\n\x00<é😀\u2028", "\xff"} {
		f.Add([]byte("k"+value), []byte(value), uint64(len(value)))
	}
	f.Fuzz(func(t *testing.T, key, value []byte, session uint64) {
		body, err := json.Marshal(wire.Page{Revision: 1<<64 - 1, Next: "/next", Items: []wire.Item{
			{KeyValue: wire.NewKeyValue(key, value), Revision: 1<<64 - 2, Session: session},
			{KeyValue: wire.NewKeyValue(key, nil), Revision: 1},
		}})
		if err != nil {
			t.Fatal(err)
		}
		checkPage(t, body)
	})
}

func checkPage(t *testing.T, body []byte) {
	t.Helper()
	want, _ := decodeByReflection(body)
	got, err := decodePage(&answer{body: body})
	clear(body) // the page must not refer to it
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestPageMayHaveAnyFormOfJSON(t *testing.T) {
	for _, body := range []string{
		`{"revision":3,"items":[]}`,
		`{"revision":3,"items":null}`,
		` { "items" : [ { "later" : [{"key":"x"}], "k\u0065y" : "\u0061" , "value":"", "revision" : 2 } ] , "revision":3 } `,
	} {
		checkPage(t, []byte(body))
	}
}

func TestMalformedPageIsError(t *testing.T) {
	const whole = `{"revision":3,"items":[{"key":"a","value_base64":"/w==","revision":2}]}`
	bodies := []string{`{}`, `{"revision":3,"items":[],"next":"/"}`, `{"revision":3,"items":{}}`}
	for _, item := range []string{`1`, `[]`, `{"key":1}`, `{"key":"` + "\xff" + `"}`, `{"revision":"1"}`, `{"revision":-1}`, `{"key_base64":"?"}`} {
		bodies = append(bodies, `{"revision":3,"items":[`+item+`]}`)
	}
	for n := range len(whole) {
		bodies = append(bodies, whole[:n])
	}
	for _, body := range bodies {
		if page, err := decodePage(&answer{body: []byte(body)}); !errors.Is(err, ErrUnavailable) {
			t.Errorf("%s: got %+v, %v; want ErrUnavailable", body, page, err)
		}
	}
}

func BenchmarkDecodePage(b *testing.B) {
	body := []byte(`{"revision":3,"items":[{"key":"a"}`)
	for i := range maxPageItems - 1 {
		body = fmt.Appendf(body, ",\n"+`{"key":"key%07d","value":"%s","revision":%d}`, i, bytes.Repeat([]byte("v"), 128), i)
	}
	body = append(body, "]}\n"...)
	b.Run("reflection", func(b *testing.B) {
		for b.Loop() {
			_, _ = decodeByReflection(body)
		}
	})
	b.Run("tokens", func(b *testing.B) {
		for b.Loop() {
			_, _ = decodePage(&answer{body: body})
		}
	})
}
