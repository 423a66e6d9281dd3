package simulation

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"balsa/api/wire"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// A write must see the earlier writes in its batch of entries, which are not in the store yet. If one form of a command
// does not, two clients can create the same key, and so take the same lock. Random clients rarely send each form in
// that position, so this scenario does, and has no other clients.
var batchScenarios = []Scenario{{
	Name:   "writes share a batch",
	Shows:  "every form of a write followed another write of its key in one batch of entries",
	Rounds: 1,
	round:  (*world).sendEveryForm,
	adjust: func(p *plan) { p.clients = 0 },
}}

// writeForm is one combination of a write's attributes.
type writeForm struct {
	kind       history.Kind
	route      routes.Route // also determines the owner or the ttl
	keyExists  bool         // if not, a compare-and-set is a create
	hasRequest bool         // it has an idempotency key
}

// writeForms returns all combinations that the API accepts.
func writeForms(owner uint64) (forms []writeForm) {
	for _, kind := range []history.Kind{history.Put, history.CompareAndSet, history.Delete, history.CompareAndDelete} {
		for _, route := range routes.For(kind) {
			for _, variant := range route.Variants(kind, owner) {
				for _, keyExists := range []bool{false, true} {
					if kind == history.CompareAndDelete && !keyExists {
						continue
					}
					forms = append(forms, writeForm{kind, variant, keyExists, false})
					if !route.RefusesSessions {
						forms = append(forms, writeForm{kind, variant, keyExists, true})
					}
				}
			}
		}
	}
	return forms
}

// formTrials sends the forms of a write, each with new keys.
type formTrials struct {
	w        *world
	ownedPut routes.Route
	writers  [3]*client // each has a session
	count    int
}

func (w *world) sendEveryForm(int) bool {
	w.load.quiet.Store(true)
	t := &formTrials{w: w}
	owner := t.openSession("24h")
	t.ownedPut = routes.Named("PUT /api/kv/{key}")
	t.ownedPut.Expiry.Owner = owner
	for i := range t.writers {
		t.writers[i] = w.newClient(i)
		t.writers[i].request.Session = t.openSession("")
	}
	for _, f := range writeForms(owner) {
		w.await(fmt.Sprintf("a batch with %s (%s)", f.kind, f.route.Name), func() bool { return t.try(f) })
	}
	t.checkRefusals()
	return true
}

func (t *formTrials) openSession(ttl string) (session uint64) {
	t.w.insist("a session to be opened", t.w.leader, func(ctx context.Context, p *process) bool {
		opened, err := routes.Call[wire.Session](ctx, p.endpoint(), routes.Request{
			Method: http.MethodPost,
			Path:   "/api/sessions",
			Body:   wire.SessionRequest{TTL: ttl},
		})
		session = opened.Session
		return err == nil
	})
	return session
}

// try sends a form twice for one key, and once behind an owned put for another. It reports whether the leader has
// applied these four writes together.
func (t *formTrials) try(f writeForm) (inOneBatch bool) {
	t.count++
	twice := history.Text(fmt.Sprintf("form%d/twice", t.count))
	behind := history.Text(fmt.Sprintf("form%d/behind", t.count))
	expected := map[history.Text]uint64{}
	if f.keyExists {
		expected[twice] = t.do(t.ownedPut, history.Put, twice).Revision
		expected[behind] = t.do(t.ownedPut, history.Put, behind).Revision
	}

	leader, _ := t.w.awaitLeader()
	var requests sync.WaitGroup
	start := func(request func()) {
		requests.Go(request)
		time.Sleep(5 * time.Millisecond) // until its entry is committed
	}
	leader.stall(requestTimeout)
	// The stalled state machine takes the first entry, and the other four queue up behind it.
	for _, key := range []history.Text{"first", behind} {
		in := t.input(history.Put, key)
		start(func() { t.w.send(leader, t.ownedPut, in) })
	}
	for i, key := range []history.Text{behind, twice, twice} {
		in := t.input(f.kind, key)
		if f.kind == history.CompareAndSet || f.kind == history.CompareAndDelete {
			in.Expected = expected[key]
		}
		start(func() { t.writers[i].sendForm(f, in) })
	}
	leader.stalledUntil.Store(0)
	requests.Wait()
	// The routes that refuse sessions read the key first, so their writes cannot queue up.
	inOneBatch = leader.lastBatch.Load() >= 4 || f.route.RefusesSessions

	t.checkOwner(f, twice)
	for _, c := range t.writers {
		c.repeat(context.Background(), leader)
	}
	for _, key := range []history.Text{twice, behind} {
		t.do(routes.Named("GET /api/kv/{key}"), history.Get, key)
		if f.route.Expiry.TTL != "" {
			t.do(routes.Named("DELETE /api/kv/{key}"), history.Delete, key) // it would hide bugs from the next forms
		}
	}
	return inOneBatch
}

func (t *formTrials) input(kind history.Kind, key history.Text) history.Input {
	in := history.Input{Kind: kind, Key: key}
	if kind == history.Put || kind == history.CompareAndSet {
		in.Value = history.Text(t.writers[0].value())
	}
	return in
}

// do repeats an operation until it succeeds.
func (t *formTrials) do(route routes.Route, kind history.Kind, key history.Text) (out history.Output) {
	t.w.insist(fmt.Sprintf("a %s to succeed", kind), t.w.leader, func(ctx context.Context, p *process) bool {
		out = t.w.api.Do(ctx, p.endpoint(), route, t.input(kind, key))
		return out.Outcome == history.OK
	})
	return out
}

// sendForm sends a write to any server, so that some are forwarded.
func (c *client) sendForm(f writeForm, in history.Input) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	c.answered = nil
	request := ""
	if f.hasRequest {
		request = c.nextRequest()
	}
	op := c.w.api.Begin(f.route, in, request)
	defer op.End()
	if p := c.w.anyProcess(c.rng); p != nil && op.Send(ctx, p.endpoint()) && f.hasRequest {
		c.answered = op
	}
}

// checkOwner checks the session of a key that the form has written. The history does not record sessions.
func (t *formTrials) checkOwner(f writeForm, key history.Text) {
	t.w.insist("a read to succeed", t.w.leader, func(ctx context.Context, p *process) bool {
		item, found, err := p.store.LinearizableGet(ctx, []byte(key))
		want := f.route.Expiry.Owner
		switch {
		case f.route.Expiry.TTL != "":
			want = item.Revision
		case want == 0 && f.keyExists: // the write names no session, so the key keeps its own
			want = t.ownedPut.Expiry.Owner
		}
		if found && item.Session != want {
			t.w.violation("after a %s (%s), %q belongs to session %d, want %d",
				f.kind, f.route.Name, key, item.Session, want)
		}
		return err == nil
	})
}

// checkRefusals sends the two false conditions that the history cannot express.
func (t *formTrials) checkRefusals() {
	revision := t.do(t.ownedPut, history.Put, "present").Revision
	for _, r := range []routes.Request{
		{Path: "/api/kv/present", IfNoneMatch: fmt.Sprint(revision)},
		{Path: "/api/kv/missing", IfMatch: "*"},
	} {
		r.Method = http.MethodPut
		t.w.insist("a put to be answered", t.w.leader, func(ctx context.Context, p *process) bool {
			_, err := p.endpoint().Send(ctx, r)
			if err == nil {
				t.w.violation("n%d accepts a put whose condition is false: %+v", p.id, r)
			}
			return err == nil || routes.IsProblem(err, wire.PreconditionFailed)
		})
	}
}
