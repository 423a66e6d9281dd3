package wire

import (
	"encoding/base64"
	"encoding/json/jsontext"
)

// AppendBytes appends a field of a JSON object with a key or a value. As in [KeyValue], it is a
// string or, if it is not valid UTF-8, another field in Base64. Package json takes longer, and
// needs a copy of the bytes.
func AppendBytes(b []byte, name string, value []byte) []byte {
	b = append(append(b, '"'), name...)
	if text, err := jsontext.AppendQuote(append(b, `":`...), value); err == nil {
		return text
	}
	b = append(b, `_base64":"`...)
	return append(base64.StdEncoding.AppendEncode(b, value), '"')
}
