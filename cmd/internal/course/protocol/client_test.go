package protocol

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"balsa/raft"
	"balsa/raft/course"
)

// host writes down what a server does.
type host struct {
	course.State
	did []string
}

func (h *host) note(what ...any)                 { h.did = append(h.did, strings.TrimSpace(fmt.Sprintln(what...))) }
func (h *host) Send(to raft.NodeID, _ raft.Body) { h.note("send", to, h.CurrentTerm) }
func (h *host) Save()                            { h.note("save", h.CurrentTerm, h.VotedFor, len(h.Log)) }
func (h *host) ResetElectionTimer()              { h.note("timer", h.Role) }
func (h *host) AnswerRead(uint64, raft.Index)    { h.note("read") }

func newHost() *host {
	return &host{
		ID: 1, Peers: []raft.NodeID{2, 3}, CurrentTerm: 1, NextIndex: map[raft.NodeID]raft.Index{}, MatchIndex: map[raft.NodeID]raft.Index{},
		Log: []raft.Entry{{}, raft.NewEntry(raft.EntryID{Index: 1, Term: 1}, raft.EntryConfiguration, []byte{1, 3})}}
}

// converse creates server 1, and lets its election timer run out for each further answer.
func converse(answers ...string) (h *host, requests []string, problem string) {
	h = newHost()
	defer func() {
		if p := recover(); p != nil {
			problem = fmt.Sprint(p)
		}
	}()
	s := NewClient(func(request []byte) ([]byte, *Error) {
		requests = append(requests, strings.TrimSpace(string(request)))
		return []byte(answers[len(requests)-1]), nil
	}).New(&h.State, h)
	for range answers[1:] {
		s.ElectionTimeout()
	}
	return h, requests, ""
}

const follower = `"State":{"Role":"follower","CurrentTerm":1,"Keep":2,"Log":[],"CommitIndex":0}`

func TestConversationOfThePageWorks(t *testing.T) {
	page, err := os.ReadFile("../../../../" + Page)
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`\r?\n   |\r`).ReplaceAllString(strings.ReplaceAll(string(page), `"Number":4`, `"Number":2`), "")
	lines := map[string][]string{}
	for _, m := range regexp.MustCompile(`(?m)^([←→]) (.*)`).FindAllStringSubmatch(text, -1) {
		lines[m[1]] = append(lines[m[1]], m[2])
	}
	if failed := CheckGreeting([]byte(lines["←"][0]), false); failed != nil {
		t.Error(failed)
	}
	h, requests, problem := converse(lines["←"][1:]...)
	if problem != "" || fmt.Sprint(requests) != fmt.Sprint(lines["→"][:2]) || fmt.Sprint(h.did) != "[send n2 2 send n3 2]" || h.Role != raft.Candidate {
		t.Errorf("%s\nrequests: %s\nthe server has done %v, and is a %s", problem, requests, h.did, h.Role)
	}
}

func TestActionsHaveTheStateOfTheirTime(t *testing.T) {
	h, _, problem := converse(`{"Number":1,`+strings.Replace(follower, "follower", "leader", 1)+`}`,
		`{"Number":2,"Actions":[{"Do":"Save","CurrentTerm":5,"VotedFor":3,"Keep":2,"Log":[{"Index":2,"Term":5,"Kind":"no-op"}]},{"Do":"ResetElectionTimer"}],`+follower+`}`)
	if want := "[save 5 n3 3 timer follower]"; problem != "" || fmt.Sprint(h.did) != want || len(h.Log) != 2 || h.VotedFor != raft.None {
		t.Errorf("%s %v, want %s; the state is %+v", problem, h.did, want, h.State)
	}
}

func TestInvalidAnswerIsExplained(t *testing.T) {
	state := func(old, changed string) string {
		return `{"Number":1,` + strings.Replace(follower, old, changed, 1) + `}`
	}
	action := func(text string) string { return `{"Number":1,"Actions":[` + text + `],` + follower + `}` }
	for answer, want := range map[string]string{
		"got here \x1b":         `has printed "got here \x1b"`,
		"":                      "not part of the protocol",
		`{"Number":7}`:          "not part of the protocol",
		state("", "") + "debug": "not part of the protocol",
		`{"Number":1}`:          "State is missing",

		state(`:1`, `:"1"`):                  "State.CurrentTerm has the wrong type (string); want a whole number",
		state(`:0`, `:-1`):                   "State.CommitIndex has the wrong type (number -1)",
		state(`:0`, `:null`):                 "the CommitIndex of State is missing or null",
		state("CurrentTerm", "Term"):         `unknown field "Term"`,
		state("follower", "Follower"):        `its Role is "Follower"`,
		state(`:2`, `:3`):                    "the log had only 2 entries",
		state(`[]`, `[{"Index":2}]`):         `the Kind of entry 2 is ""`,
		action(`{"Do":"send"}`):              `the Do of an action is "send"`,
		action(`{"Do":"Fail","ID":1}`):       "only the exercise your-store allows",
		action(`{"Do":"Save"}`):              "the CurrentTerm of Save is missing",
		action(`{"Do":"Send","Message":{}}`): "the Term of a Message is missing",
		`{"Number":1,"Panic":"a\nb\u001b"}`:  "a b",
	} {
		if _, _, problem := converse(answer); !strings.Contains(problem, want) || strings.ContainsAny(problem, "\n\x1b") {
			t.Errorf("%s: got %q, want %q", answer, problem, want)
		}
	}
}

// storeHost fills up the log like a real one.
type storeHost struct {
	host
	machine course.Machine
}

func (h *storeHost) Machine() *course.Machine       { return &h.machine }
func (h *storeHost) Reply(id uint64, result string) { h.note("reply", id, result) }
func (h *storeHost) Fail(id uint64)                 { h.note("fail", id) }

func (h *storeHost) Save() {
	h.note("save", string(h.Snapshot.Data), h.Log[len(h.Log)-1].Kind == course.EntryCompacted)
	h.Log = []raft.Entry{{}, h.Log[1], {Index: 2, Term: 2, Kind: course.EntryCompacted}}
}

func TestActionsOfStore(t *testing.T) {
	const snapshot = `"Snapshot":{"Last":{"Index":2,"Term":2},"Data":"d"},`
	save := func(snapshot, entries string) string {
		return `{"Do":"Save","CurrentTerm":1,` + snapshot + `"Keep":2,"Log":[` + entries + `]}`
	}
	for action, want := range map[string]string{
		`{"Do":"Reply","ID":7,"Result":"ab"},{"Do":"Fail","ID":8}`: "[reply 7 ab fail 8] {map[x:a] 1}",
		`{"Do":"Reply","ID":7,"Result":null}`:                      "the Result of Reply must be a string",
		save(snapshot, `{"Index":2,"Term":2,"Kind":"no-op"}`):      "[save d true]",
		save(snapshot, `{"Index":2,"Term":3,"Kind":"compacted"}`):  "entry 2 has term 3, but the Terms of InstallSnapshot give 2",
		save(snapshot, ""): "its Log lacks entry 2",
		save("", `{"Index":2,"Term":2,"Kind":"compacted"}`): "has reported no Snapshot that covers",
	} {
		h := &storeHost{host: *newHost()}
		got := func() (text string) {
			defer func() { text = fmt.Sprint(h.did, h.machine, recover()) }()
			NewClient(func([]byte) ([]byte, *Error) {
				return []byte(`{"Number":1,"Actions":[` + action + `],` + strings.Replace(follower, "{", `{"LastApplied":1,"Values":{"x":"a"},`, 1) + `}`), nil
			}).New(&h.State, h)
			return ""
		}()
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", action, got, want)
		}
	}
}
