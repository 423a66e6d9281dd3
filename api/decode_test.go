package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"balsa/api/wire"
	"balsa/kv"
)

func TestDecodeErrorsNameTheField(t *testing.T) {
	for body, want := range map[string]string{
		`{"operations":[{},{"op":"put","ttl":5}]}`:       `unknown field "operations/1/ttl"; want {`,
		`{"operations":[{"op":"put","op":"get"}]}`:       `"operations/0/op" is given twice; want {`,
		`{"operations":[{"op":"put","Op":"get"}]}`:       `"operations/0/Op" is given twice; want {`,
		`{"operations":[{"value":5}]}`:                   `"operations/0/value" has an invalid value; want {`,
		`{"operations":[{"if_revision":-1}]}`:            `"operations/0/if_revision" has an invalid value; want {`,
		`{"operations":[{"key_base64":"?"}]}`:            `"operations/0/key_base64" has an invalid value; want {`,
		`[]`:                                             `the body has an invalid value; want {`,
		`{"operations":[`:                                `the JSON document in the body is incomplete; want {`,
		`{"operations":[{"op":x}]}`:                      `the body is not valid JSON: invalid character 'x'`,
		`{"operations":[{"op":"put","value":"\ud800"}]}`: `the body is not valid JSON: invalid surrogate pair`,
	} {
		_, err := decodeBatch([]byte(body))
		if p, ok := errors.AsType[*problem](err); !ok || !strings.HasPrefix(p.Detail, want) {
			t.Errorf("%s: got %v, want %s", body, err, want)
		}
	}
}

// FuzzDecodeWrite checks that accepted keys and values are valid UTF-8 and have a JSON text with
// the same meaning.
func FuzzDecodeWrite(f *testing.F) {
	for _, seed := range []string{
		`{"key":"hello","value":"world"}`, `{"value":"","key":"k"}`, ` { "key" : "k" , "value" : "v" } `,
		`{"key":"k","value":"a\nb"}`, `{"key":"k","value":"\ud83d\udc22"}`, `{"key":"k","value":"\ud83d"}`, `{"key":"k","value":"\u12"}`,
		`{"key":"k","value":"v"}{}`, `{"key":"\"","value":"\\"}`, "{\"key\":\"\xff\",\"value\":\"\"}", `{"KEY":"k","value":"v"}`, `{"key":"k","key":"k"}`, `[`, `{"key":"k","value":"\`,
	} {
		f.Add([]byte(seed))
	}
	// Found by the fuzzer:
	f.Add([]byte("{ \"mmmmmmmmmmmmmmme\" : \"v\" }"))
	f.Add([]byte("{y\xff,"))
	f.Add([]byte("1"))
	f.Add([]byte("value\":\"\\ud8\x00\x00\\udc22"))
	f.Add([]byte("{\"value\":\"\"y"))
	f.Fuzz(func(t *testing.T, body []byte) {
		before := bytes.Clone(body)
		write, err := decodeWrite(body)
		key, value := write.Key, write.Value
		if !bytes.Equal(body, before) {
			t.Error("the body was changed")
		}
		if err != nil {
			return
		}
		if len(key) == 0 || !utf8.Valid(key) || !utf8.Valid(value) {
			t.Errorf("accepted %q, %q", key, value)
		}
		text, _ := json.Marshal(wire.WriteRequest{Key: string(key), Value: string(value)})
		if same, err := decodeWrite(text); err != nil || !bytes.Equal(key, same.Key) || !bytes.Equal(value, same.Value) {
			t.Errorf("%q, %q became %q, %q, %v", key, value, same.Key, same.Value, err)
		}
	})
}

// A body with 300,000 times "{}," must not need memory for as many operations.
func TestDecodeBatchStopsAfterTooManyOperations(t *testing.T) {
	full := `{"operations":[` + strings.Repeat("{},", wire.MaxBatchOperations-1) + "{}"
	if operations, err := decodeBatch([]byte(full + "]}")); err != nil || len(operations) != wire.MaxBatchOperations {
		t.Errorf("%d operations, %v; want %d", len(operations), err, wire.MaxBatchOperations)
	}
	_, err := decodeBatch([]byte(full + ",{} this is not read"))
	if p, ok := errors.AsType[*problem](err); !ok || p.Type != wire.InvalidRequest {
		t.Errorf("got %v, want %s", err, wire.InvalidRequest)
	}
}

func TestDecodeTxnStopsAfterTooManySteps(t *testing.T) {
	for _, list := range []string{"if", "then", "else"} {
		_, err := decodeTxn([]byte(`{"` + list + `":[` + strings.Repeat("null,", kv.MaxTxnSteps) + "{} this is not read"))
		if p, ok := errors.AsType[*problem](err); !ok || p.Type != wire.TooLarge {
			t.Errorf("%s: got %v, want %s", list, err, wire.TooLarge)
		}
		steps := strings.Repeat("null,", wire.MaxBatchOperations) + "{} this is not read"
		_, err = decodeBatch([]byte(`{"operations":[{"txn":{"` + list + `":[` + steps))
		if p, ok := errors.AsType[*problem](err); !ok || p.Type != wire.InvalidRequest {
			t.Errorf("%s in a batch: got %v, want %s", list, err, wire.InvalidRequest)
		}
	}
}

func BenchmarkDecode(b *testing.B) {
	for _, length := range []int{128, 1 << 20} {
		b.Run(fmt.Sprintf("write-%d", length), func(b *testing.B) {
			body := []byte(`{"key":"key-000123","value":"` + strings.Repeat("v", length) + `"}`)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := decodeWrite(body); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("batch-64", func(b *testing.B) {
		var operations []string
		for i := range 64 {
			operations = append(operations, fmt.Sprintf(`{"op":"put","key":"key-%06d","value":"%0128d"}`, i, i))
		}
		body := []byte(`{"operations":[` + strings.Join(operations, ",") + `]}`)
		b.ReportAllocs()
		for b.Loop() {
			if _, err := decodeBatch(body); err != nil {
				b.Fatal(err)
			}
		}
	})
}
