package history

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// instant is a time as a file has it: a number in any unit, or a date in seconds.
type instant struct {
	whole      int64
	billionths int32
	notation   notation
	decimals   uint8 // of a date's seconds
	zone       int16 // of a date, in minutes east of UTC
}

type notation uint8

const (
	noTime notation = iota
	asNumber
	asDate
	asLocalDate // without a time zone
)

var errTime = errors.New(`want a number from 0 to 4.6e18, such as that of time.monotonic_ns() or performance.now(), or a date such as "2026-01-05T10:00:01.250Z"`)

// parseInstant reads a decimal number or a date.
func parseInstant(text string) (instant, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	if n, err := strconv.ParseUint(whole, 10, 64); err == nil && n <= maxTime && strings.Trim(fraction, "0123456789") == "" {
		billionths := 0
		if fraction != "" {
			billionths, _ = strconv.Atoi((fraction + "00000000")[:9])
		}
		return instant{whole: int64(n), billionths: int32(billionths), notation: asNumber}, nil
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05"} {
		if t, err := time.Parse(layout, text); err == nil && t.Unix() >= 0 {
			_, offset := t.Zone()
			_, fraction, _ = strings.Cut(strings.Replace(text, ",", ".", 1), ".")
			decimals := min(9, len(fraction)-len(strings.TrimLeft(fraction, "0123456789")))
			at := instant{t.Unix(), int32(t.Nanosecond()), asDate, uint8(decimals), int16(offset / 60)}
			if !strings.Contains(layout, "Z") {
				at.notation = asLocalDate
			}
			return at, nil
		}
	}
	return instant{}, errTime
}

func (a instant) before(b instant) bool {
	return a.whole < b.whole || (a.whole == b.whole && a.billionths < b.billionths)
}

// clock converts the times of a file to those of a [History], and keeps their order. Integers stay
// as they are. If there is a fraction or a date, the unit is taken for seconds.
type clock struct {
	notation    notation
	first, last instant
	hasFraction bool
	decimals    uint8 // the most that a date has
}

// observe must be called for all times, before the first is converted.
func (c *clock) observe(t instant) error {
	switch {
	case t.notation == noTime:
		return nil
	case c.notation == noTime:
		c.notation, c.first, c.last = t.notation, t, t
	case c.notation != t.notation:
		return errors.New("an earlier time has another form; use only numbers, only dates with a time zone, or only dates without one")
	case t.before(c.first):
		c.first = t
	case c.last.before(t):
		c.last = t
	}
	c.decimals = max(c.decimals, t.decimals)
	c.hasFraction = c.hasFraction || t.billionths != 0 || t.notation != asNumber
	return nil
}

// recentSeconds is the year 2001 in Unix time. If a file starts later, [clock.mapping] counts from the file's start.
const recentSeconds = 1e9

func (c *clock) convert(t instant) int64 {
	if !c.hasFraction {
		return t.whole
	}
	origin, scale := c.mapping()
	return (t.whole-origin)*scale + int64(t.billionths)/(int64(time.Second)/scale)
}

// mapping returns the file's time that becomes 0, and the factor for its unit.
func (c *clock) mapping() (origin, scale int64) {
	if c.first.whole > recentSeconds {
		origin = c.first.whole - 1 // a return at 0 would mean that there was none
	}
	scale = int64(time.Second)
	for scale > 1 && c.last.whole-origin >= math.MaxInt64/4/scale {
		scale /= 10
	}
	return origin, scale
}
