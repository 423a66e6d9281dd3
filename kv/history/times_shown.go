package history

import (
	"cmp"
	"fmt"
	"sort"
	"strconv"
	"strings"
	"time"

	"balsa/kv/history/internal/filetime"
)

// fileTimes is how explanations show times, so that the reader can find them in the file.
type fileTimes = filetime.Field

// Text is the inverse of [clock.convert].
func (c clock) Text(t int64) string {
	if !c.hasFraction {
		return strconv.FormatInt(t, 10)
	}
	origin, scale := c.mapping()
	whole, billionths := origin+t/scale, t%scale*(second/scale)
	if c.notation == asNumber {
		return strconv.FormatInt(whole, 10) + strings.TrimRight(fmt.Sprintf(".%09d", billionths), ".0")
	}
	layout := strings.TrimSuffix("2006-01-02T15:04:05."+strings.Repeat("0", int(c.decimals)), ".")
	if c.notation == asDate {
		layout += "Z07:00"
	}
	return time.Unix(whole, billionths).In(time.FixedZone("", 60*int(c.first.zone))).Format(layout)
}

// hasDurations reports whether the converted times of these operations are nanoseconds. Files do not name the unit of
// integer times, so it has to guess: most requests take more than 10,000 ns, but few take 10,000 µs or 10,000 ms.
func (c clock) hasDurations(operations []Operation) bool {
	if c.notation != asNumber || c.hasFraction {
		return c.notation == asDate || c.notation == asLocalDate
	}
	answered, long := 0, 0
	for i := range operations {
		if op := &operations[i]; op.Output.Outcome == OK {
			if answered++; op.Return-op.Call >= int64(10*time.Microsecond) {
				long++
			}
		}
	}
	return long > answered*9/10
}

// shownTimes returns how explanations show the file's times. If the file looks like a [Recorder]'s, times appear as
// durations since the start, so that the explanation matches the one from the test that wrote the file.
func (f *fileReader) shownTimes() fileTimes {
	hasDurations := f.clock.hasDurations(f.history.Operations)
	if hasDurations && f.clock.notation == asNumber && f.clock.first.whole < int64(time.Hour) {
		return fileTimes{}
	}
	return filetime.With(filetime.Notation{Clock: f.clock, HasDurations: hasDurations})
}

// movedEntries are the entries of a Jepsen file whose times in the history were made up, to
// express the order of the lines.
type movedEntries struct {
	moved       []movedEntry // ascending
	count, line int          // the number of entries so far, moved or not, and the last entry's line
	sharesLines bool
}

type movedEntry struct {
	now, time    int64 // in the history and in the file
	line, number int32
	hasTime      bool
}

// add must be called for every entry.
func (m *movedEntries) add(e jepsenEntry, time, now int64) {
	m.count, m.line, m.sharesLines = m.count+1, e.line, m.sharesLines || e.line == m.line
	if time != now {
		m.moved = append(m.moved, movedEntry{now, time, int32(e.line), int32(m.count), e.time.notation != noTime})
	}
}

// shownTimes returns a notation that shows a moved entry's position in the file instead of its made-up time.
func (m movedEntries) shownTimes(c clock, operations []Operation) fileTimes {
	return filetime.With(filetime.Notation{HasDurations: c.hasDurations(operations), Clock: jepsenClock{c, m}})
}

type jepsenClock struct {
	clock   clock
	entries movedEntries
}

func (j jepsenClock) Text(t int64) string {
	c, m := j.clock, j.entries
	i, isMoved := sort.Find(len(m.moved), func(i int) int { return cmp.Compare(t, m.moved[i].now) })
	if !isMoved {
		return c.Text(t)
	}
	e := m.moved[i]
	place := fmt.Sprintf("line %d", e.line)
	if m.sharesLines {
		place = fmt.Sprintf("entry %d", e.number)
	}
	if e.hasTime {
		return fmt.Sprintf("%s (%s)", c.Text(e.time), place)
	}
	return place
}
