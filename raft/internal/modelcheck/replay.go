package modelcheck

import (
	"bytes"
	"fmt"
)

// replay performs actions in order, beginning with the initial state of a scope. It
// returns the violation after the last action, or nil. It returns an error if an action
// is not possible, or follows a violation.
func replay(scope scope, actions []action) (*violation, error) {
	c, err := newChecker(scope)
	if err != nil {
		return nil, err
	}
	s, err := newSearch(c)
	if err != nil {
		return nil, err
	}
	for i, a := range actions {
		if s.step.violation != nil {
			return s.step.violation, fmt.Errorf("modelcheck: action %d follows a violation of %s", i+1, s.step.violation.rule)
		}
		if !s.follow(a) {
			return nil, fmt.Errorf("modelcheck: action %d is not possible: %s", i+1, a)
		}
	}
	return s.step.violation, nil
}

// follow performs an action in the current state of the search and moves to the next
// state. It returns false if the action is not possible.
func (s *search) follow(a action) bool {
	for _, o := range s.c.choices(&s.w, nil) {
		if sameAction(s.c.action(o), a) && s.step.take(&s.w, o) {
			s.w, s.step.next = s.step.next, s.w
			return true
		}
	}
	return false
}

func sameAction(a, b action) bool {
	if a.kind != b.kind || a.server != b.server || a.peer != b.peer || a.change != b.change ||
		a.argument != b.argument || a.crash != b.crash || (a.message.Body == nil) != (b.message.Body == nil) {
		return false
	}
	return a.message.Body == nil || bytes.Equal(a.message.AppendTo(nil), b.message.AppendTo(nil))
}
