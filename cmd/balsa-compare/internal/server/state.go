package server

import (
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"strings"
	"sync"
)

// State is the replicated state, a map in memory. Its zero value is empty.
type State struct {
	mu     sync.RWMutex
	values map[string]string
}

// Command encodes a write for the log. Keys must not contain a newline.
func Command(key, value string) []byte { return []byte(key + "\n" + value) }

// Apply executes a command. It has no result.
func (s *State) Apply(command []byte) []byte {
	key, value, _ := strings.Cut(string(command), "\n")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.values == nil {
		s.values = make(map[string]string)
	}
	s.values[key] = value
	return nil
}

// Get returns the value of a key, or "".
func (s *State) Get(key string) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.values[key]
}

// Clone returns a state that later commands do not change. It shares the keys and values.
func (s *State) Clone() *State {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return &State{values: maps.Clone(s.values)}
}

// lengthSize is the number of bytes before each command of a snapshot.
const lengthSize = 4

// MarshalBinary returns a snapshot: for each key, the length of the command that writes it, and that command.
func (s *State) MarshalBinary() ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	size := 0
	for key, value := range s.values {
		size += lengthSize + len(key) + 1 + len(value)
	}
	b := make([]byte, 0, size)
	for key, value := range s.values {
		b = binary.BigEndian.AppendUint32(b, uint32(len(key)+1+len(value)))
		b = append(append(append(b, key...), '\n'), value...)
	}
	return b, nil
}

// UnmarshalBinary replaces the state with a snapshot.
func (s *State) UnmarshalBinary(b []byte) error {
	var restored State
	for len(b) > 0 {
		if len(b) < lengthSize || int(binary.BigEndian.Uint32(b)) > len(b)-lengthSize {
			return errors.New("the snapshot is truncated")
		}
		end := lengthSize + int(binary.BigEndian.Uint32(b))
		restored.Apply(b[lengthSize:end])
		b = b[end:]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = restored.values
	return nil
}

// Save writes a snapshot.
func (s *State) Save(w io.Writer) error {
	b, err := s.MarshalBinary()
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

// Load replaces the state with a snapshot.
func (s *State) Load(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return s.UnmarshalBinary(b)
}
