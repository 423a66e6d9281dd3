package judge

import (
	"errors"
	"fmt"
	"strings"

	"balsa/raft/sim"
)

// A script is a scenario in which a comment before each action describes the step.

// faultyMark begins the description of the step with the mistake.
const faultyMark = "> "

func (c *cluster) script(f *Failure) string {
	if len(f.Steps) == 0 {
		return ""
	}
	var text strings.Builder
	text.WriteString(c.scenario())
	for i, line := range c.lines {
		mark := ""
		if i+1 == f.faultyStep() {
			mark = faultyMark
		}
		fmt.Fprintf(&text, "# %s%d. %s\n%s\n", mark, i+1, c.events[i], line)
	}
	return text.String()
}

// errScript means that a text is not the Script of a [Report].
var errScript = errors.New("the failed run is damaged: run the check again")

// Replay repeats the Script of a [Report] on [sim.CourseServer]. It announces each step before the
// server is called. faulty is set for the step with the mistake.
func Replay(script string, announce func(step string, faulty bool)) error {
	header, _, _ := strings.Cut(script, "\n#")
	s, err := sim.ParseScenario([]byte(header))
	if err != nil {
		return fmt.Errorf("%w (%w)", errScript, err)
	}
	hand, err := sim.Explore(s)
	for line := range strings.Lines(script[len(header):]) {
		line = strings.TrimSpace(line)
		switch step, isComment := strings.CutPrefix(line, "# "); {
		case err != nil || line == "":
		case isComment:
			announce(strings.CutPrefix(step, faultyMark))
		default:
			_, err = hand.Do(line)
		}
	}
	if _, violated := errors.AsType[*sim.Violation](err); err != nil && !violated {
		return fmt.Errorf("%w (%w)", errScript, err)
	}
	return nil
}
