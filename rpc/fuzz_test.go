package rpc

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"
	"unicode"
)

// FuzzCommandBodies decodes the same bytes as every kind of body of forwarded commands
// and questions. Each value has only one encoding, so encoding it again must return the
// same bytes. Only a message may differ, because it is made printable.
func FuzzCommandBodies(f *testing.F) {
	n := payload("answer")
	for _, content := range []any{
		&command{Timeout: time.Second, Payload: []byte("x")},
		&result{Status: statusReplyTooLarge}, &result{Payload: []byte("x")}, &n,
		&Admission{AdmissionPending, "not yet"}, &Admission{AdmissionRemoved, "a\x1b[31m\nb\xffc"},
	} {
		f.Add(appendBody(nil, content))
	}
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, content := range []any{new(command), new(result), new(payload), new(Admission)} {
			if err := decodeBody(b, content); err != nil {
				if !errors.Is(err, errBadFrame) {
					t.Errorf("the error has no known kind: %v", err)
				}
				continue
			}
			if a, ok := content.(*Admission); ok {
				if strings.ContainsFunc(a.Message, func(c rune) bool { return !unicode.IsPrint(c) }) || len(a.Message) > maxRefusalMessage {
					t.Errorf("%x has the message %q", b, a.Message)
				}
				if a.Message != string(b[1:]) {
					continue
				}
			}
			if again := appendBody(nil, content); !bytes.Equal(again, b) {
				t.Errorf("%x was read as %+v and is written as %x", b, content, again)
			}
		}
	})
}
