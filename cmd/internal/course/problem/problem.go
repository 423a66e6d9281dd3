// Package problem marks the errors of a student's node. They say what to do themselves, and balsa's
// advice for its own nodes would mislead.
package problem

import (
	"strings"

	"balsa/api/wire"
)

const titlePrefix = "Your Raft: "

// New is like [wire.NewProblem], for a student's node.
func New(uri, detail string) *wire.Problem {
	p := wire.NewProblem(uri, detail)
	p.Title = titlePrefix + p.Title
	return p
}

// IsFromCourse reports whether a problem comes from [New].
func IsFromCourse(p *wire.Problem) bool { return strings.HasPrefix(p.Title, titlePrefix) }
