package cluster

import "errors"

// Waiting returns the text of NotJoined, and whether it is an [ErrIDInUse].
//
// Deprecated: Use [Server.NotJoined].
func (s *Server) Waiting() (description string, idInUse bool) {
	err := s.NotJoined()
	return err.Error(), errors.Is(err, ErrIDInUse)
}
