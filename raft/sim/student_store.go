package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/course"
)

// From storeStage on, a student's server is a [course.Store]. It has the state machine, so the
// node's own one stays idle. The judge of the course checks the states and the replies.

// storeVerbs are the actions on a store, besides courseVerbs.
var storeVerbs = []Verb{apply, Compact}

// firstLabSession is beyond the sessions of the judge. Each write of a reader of the lab has its own.
const firstLabSession = 1000

// storeKeys are the names of the keys that the action read numbers.
const storeKeys = "xy"

// storeHost is the [course.StoreHost] of a student's server. student_snapshot.go has the rest.
type storeHost struct {
	*student
	machine course.Machine
	// requests are those that the server was given.
	requests map[uint64]*request
	// appliedBefore is LastApplied before the current call, and did are the results of that call.
	appliedBefore raft.Index
	did           []string
}

// host returns the host that the server gets in this stage.
func (s *student) host() course.Host {
	if s.n.w.options.stage < storeStage {
		return s
	}
	s.store = &storeHost{student: s, machine: course.Machine{Values: map[string]string{}}, requests: map[uint64]*request{}}
	s.store.restoreSnapshot()
	return s.store
}

// storeOf returns the store that runs on a node, or nil.
func storeOf(n *node) *storeHost {
	if s, ok := n.core.(*student); ok {
		return s.store
	}
	return nil
}

// perform carries out an action that is special on a store. It returns false for any other.
func (h *storeHost) perform(a Action) bool {
	call := func(method func(course.Store)) {
		h.n.receive(func() {
			h.call(raft.Message{}, func() {
				store, ok := h.server.(course.Store)
				if !ok {
					panic("the package needs the function func NewStore(*course.State, course.StoreHost) course.Store")
				}
				method(store)
			})
		})
	}
	switch a.Verb {
	case Write:
		c, _ := parseStoreCommand(a.text) // validateAction has checked it
		c.Session = cmp.Or(c.Session, firstLabSession+uint32(len(h.n.w.history)))
		r := h.begin(c)
		if h.state.Role != raft.Leader {
			h.n.w.close(r, Failed)
			break
		}
		h.requests[r.serial()] = r
		call(func(s course.Store) { s.Request(r.serial(), c) })
	case apply:
		if h.machine.LastApplied < h.state.CommitIndex {
			call(course.Store.Apply)
		}
	case Compact:
		call(course.Store.Compact)
	default:
		return false
	}
	return true
}

// parseStoreCommand parses the text of the action put: SESSION.SERIAL:KEY+=SUFFIX, which deletes
// the key if the suffix is empty. The lab's KEY=SUFFIX has no session yet.
func parseStoreCommand(text string) (c course.Command, err error) {
	if key, suffix, found := strings.Cut(text, "="); found && !strings.Contains(key, ":") {
		return course.Command{Serial: 1, Key: key, Suffix: suffix}, nil
	}
	_, err = fmt.Sscanf(text, "%d.%d:%s", &c.Session, &c.Serial, &c.Key)
	key, suffix, found := strings.Cut(c.Key, "+=")
	if err != nil || !found {
		return c, fmt.Errorf("text=%s: want a command such as 1.2:x+=a", text)
	}
	c.Key, c.Suffix, c.Delete = key, suffix, suffix == ""
	return c, nil
}

func validateStoreAction(a Action) (err error) {
	switch {
	case !slices.Contains(courseVerbs, a.Verb) && !slices.Contains(storeVerbs, a.Verb):
		err = fmt.Errorf("a store has no action %q", a.Verb)
	case a.Verb == Write:
		_, err = parseStoreCommand(a.text)
	case a.key >= len(storeKeys):
		err = fmt.Errorf("the course has only %d keys", len(storeKeys))
	}
	return err
}

// begin adds an attempt to the history.
func (h *storeHost) begin(c course.Command) *request {
	w := h.n.w
	r := w.request(&client{w: w}, Put, 0)
	w.history[r.place].Node = int(h.n.id)
	h.setText(r, c.String())
	return r
}

// setText sets the Text of a [Request].
func (h *storeHost) setText(r *request, text string) {
	name := valueName(r.serial())
	h.n.w.history[r.place].Value, h.n.w.hand.record.texts[name] = name, text
}

func (h *storeHost) Machine() *course.Machine { return &h.machine }

func (h *storeHost) Reply(id uint64, result string) {
	h.end(id, Done)
	h.did = append(h.did, fmt.Sprintf("answers request %d with %.40q", id, result))
}

func (h *storeHost) Fail(id uint64) {
	h.end(id, Failed)
	h.did = append(h.did, fmt.Sprintf("fails request %d", id))
}

func (h *storeHost) end(id uint64, outcome Outcome) {
	if h.requests[id] == nil {
		panic(fmt.Sprintf("it answers request %d, but Request was not called on this server with this id", id))
	}
	h.n.w.close(h.requests[id], outcome)
}

// serveReads answers the confirmed reads whose index the server has applied.
func (h *storeHost) serveReads() {
	h.n.confirmed = slices.DeleteFunc(h.n.confirmed, func(r *read) bool {
		if r.index > h.machine.LastApplied {
			return false
		}
		h.setText(r.request, h.machine.Values[string(storeKeys[r.request.key])])
		h.n.w.close(r.request, Done)
		return true
	})
}

// report tells the lab what the store has done in a call, which began with the given state.
func (h *storeHost) report(before course.State) {
	var did []string
	from, to, snapshot := h.appliedBefore, h.machine.LastApplied, h.state.Snapshot
	if !sameSnapshot(snapshot, before.Snapshot) {
		did = append(did, fmt.Sprintf("saves a snapshot up to entry %d", snapshot.Last.Index))
	}
	if to != from {
		did = append(did, fmt.Sprintf("moves LastApplied from %d to %d (%s)", from, to, describeValues(h.machine.Values)))
	}
	if did = append(did, h.did...); len(did) > 0 {
		h.n.tells("store: %s", strings.Join(did, ", and "))
	}
	h.appliedBefore, h.did = to, nil
}

func describeValues(values map[string]string) string {
	var all []string
	for _, key := range storeKeys {
		if value := values[string(key)]; value != "" {
			all = append(all, fmt.Sprintf("%c=%.40q", key, value))
		}
	}
	return cmp.Or(strings.Join(all, " "), "no keys")
}
