// Package filetime carries the notation of a file's times from package history to its timeline,
// without making it a part of their API.
package filetime

import "time"

// Notation shows the times of a history as its file has them. Nil stands for nanoseconds since the
// start of the recording.
type Notation struct {
	// Clock is an interface because funcs are never deeply equal, and two histories from the same file must be.
	Clock interface{ Text(t int64) string }
	// HasDurations reports that the difference between two times is known to be in nanoseconds.
	HasDurations bool
}

// Format returns a time as text.
func (n *Notation) Format(t int64) string {
	if n == nil {
		return time.Duration(t).String()
	}
	return n.Clock.Text(t)
}

// Duration returns the length of a period, rounded to three digits, or "" if the unit is not known.
func (n *Notation) Duration(from, to int64) string {
	if n != nil && !n.HasDurations {
		return ""
	}
	d, unit := time.Duration(to-from), time.Duration(1)
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit).String()
}

// Field holds a notation. A struct that embeds it under an unexported alias gains no exported name.
type Field struct{ n *Notation }

func (f Field) notation() *Notation { return f.n }

// With returns a field with this notation.
func With(n Notation) Field { return Field{&n} }

// Of returns the notation of a struct that embeds a [Field].
func Of(v interface{ notation() *Notation }) *Notation { return v.notation() }
