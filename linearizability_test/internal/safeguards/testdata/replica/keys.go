package main

import "encoding/json"

// keys is the state machine. A command is a key, which it sets to "1".
type keys map[string]string

func (k keys) Apply(command []byte) []byte {
	k[string(command)] = "1"
	return nil
}

func (k keys) MarshalBinary() ([]byte, error) { return json.Marshal(k) }

func (k keys) UnmarshalBinary(snapshot []byte) error {
	clear(k)
	return json.Unmarshal(snapshot, &k)
}
