package sim

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"strings"
)

// LabAddress is where "balsa lab" serves the lab, unless the user chooses another address.
// It is fixed, because links to the lab contain it. The port is the year of the Raft paper.
const LabAddress = "127.0.0.1:2014"

// LabLink returns a link to a run in the lab. The run is the name of a script of package
// raft, or comes from [Scenario.ForLink]. After it follow the number of a step and, if the
// lab should put a bug into the servers, the name of a mutant (docs/design/mutants.md). If the
// last part is "hidden", the lab does not show the source of the bug. cmd/balsa-lab/page/link.js
// reads such links.
func LabLink(run, step string, more ...string) string {
	return "http://" + LabAddress + "/#" + strings.Join(append([]string{run, step}, more...), "/")
}

// ForLink returns a scenario that is moved by hand in a form that [LabLink] accepts. The
// comments are the title that the lab shows, an introduction, and a heading for the last step.
func (s Scenario) ForLink(comments ...string) string {
	actions := s.Actions
	s.Actions, s.Ending, s.Ticks, s.Settle = nil, nil, 0, 0
	var text strings.Builder
	for _, c := range comments {
		text.WriteString("# " + c + "\n")
	}
	text.WriteString(s.String())
	for _, a := range actions {
		text.WriteString(a.Line() + "\n")
	}
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestCompression) // fails only if the level is invalid
	w.Write([]byte(text.String()))                     // a Buffer accepts everything
	w.Close()
	return "s=" + base64.RawURLEncoding.EncodeToString(b.Bytes())
}
