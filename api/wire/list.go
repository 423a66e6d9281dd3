package wire

import "unicode/utf8"

// Page is the response to GET /api/kv.
type Page struct {
	Revision uint64 `json:"revision" doc:"The last log entry that this page reflects." example:"75"`
	Items    []Item `json:"items" doc:"The keys, in the order of their bytes."`
	Next     string `json:"next,omitempty" format:"uri-reference" doc:"The path of the next page. Missing if there are no more keys." example:"/api/kv?after=app%2Fb&limit=2&prefix=app%2F"`
}

// Item is a key in a [Page].
type Item struct {
	KeyValue
	Revision uint64 `json:"revision" doc:"The log index of the last write of this key." example:"12"`
	Session  uint64 `json:"session,omitempty" doc:"With sessions=true: the session that the key belongs to, if it expires." example:"12"`
	TTL      string `json:"ttl,omitempty" doc:"With sessions=true: the time left, if the key was written with a ttl."`
}

// KeyValue is a key with its value. JSON has no type for bytes, so a key or a value that is
// not valid UTF-8 has another field, in Base64.
type KeyValue struct {
	Key         string  `json:"key,omitempty" doc:"The key. Missing if it is not valid UTF-8." example:"hello"`
	KeyBase64   []byte  `json:"key_base64,omitempty" doc:"The key in Base64, if it is not valid UTF-8."`
	Value       *string `json:"value,omitempty" doc:"The value. Missing if it is not valid UTF-8, or if only keys were requested." example:"world"`
	ValueBase64 []byte  `json:"value_base64,omitempty" doc:"The value in Base64, if it is not valid UTF-8."`
}

// NewKeyValue returns the JSON form of a key and its value, which may be nil if only the key
// is known.
func NewKeyValue(key, value []byte) KeyValue {
	var pair KeyValue
	if utf8.Valid(key) {
		pair.Key = string(key)
	} else {
		pair.KeyBase64 = key
	}
	if value != nil && utf8.Valid(value) {
		pair.Value = new(string(value))
	} else {
		pair.ValueBase64 = value
	}
	return pair
}

// Bytes returns the key and the value. The value is nil if the pair has none.
func (pair KeyValue) Bytes() (key, value []byte) {
	key, value = pair.KeyBase64, pair.ValueBase64
	if pair.Key != "" {
		key = []byte(pair.Key)
	}
	if pair.Value != nil {
		value = []byte(*pair.Value)
	}
	return key, value
}
