package torture

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"balsa/api/client"
	"balsa/kv/history"
	"balsa/raft/platform"
)

// driver is a [store] behind a command that translates the requests: see
// docs/drivers/README.md for the protocol. Each client has its own process.
type driver struct {
	command string
	client  int
	trace   io.Writer // receives the requests and answers
	errs    io.Writer // receives the messages of the driver
	// counts is set if the store has counters instead of values.
	counts bool
	// watchdog, if it is not nil, ends the process together with the nodes.
	watchdog *watchdog
	set      *driverSet // may be nil

	process *process // nil if it is not running
	answers *bufio.Reader
	// answeredBy is the node that the last answer has named, or "".
	answeredBy string
}

// The errors of a driver. Errors of the store are not among them.
var (
	// ErrDriver means that the driver does not follow the protocol.
	ErrDriver = errors.New("invalid driver")
	// errUnsupported means that the store has no such operation.
	errUnsupported = errors.New("unsupported operation")
)

// unsupported is an outcome that exists only in the protocol of drivers, not in a
// history.
const unsupported history.Outcome = "unsupported"

// startTimeout is how much longer the first answer of a process may take.
const startTimeout = 20 * time.Second

// do sends a request to the driver. If no response arrives, the driver is killed, and the
// next request starts it again: a late response would otherwise be taken for that of
// another request.
func (d *driver) do(run context.Context, in history.Input, timeout time.Duration) (history.Output, error) {
	d.answeredBy = ""
	late := "the driver did not answer in time"
	if d.process != nil && d.process.killed.Err() != nil {
		_ = d.wait() // it has lost power between two requests
	}
	if d.process == nil {
		timeout += startTimeout
		late += " after its start; does it keep its answers in a buffer?"
		if err := d.start(); err != nil {
			return history.Output{Outcome: history.Failed}, fmt.Errorf("%w: %w", ErrDriver, err)
		}
	}
	ctx, cancel := context.WithTimeout(run, timeout)
	defer cancel()
	stop := context.AfterFunc(ctx, d.process.kill)
	stderr := d.process.errors
	stderr.nextRequest()
	answer, err := d.exchange(in)
	if inTime := stop(); err == nil && inTime {
		out, err := d.parseAnswer(in, answer)
		if err != nil {
			err = stderr.attachTo(err)
		}
		if errors.Is(err, ErrDriver) {
			d.close() // waits for the driver's stderr, because this error quotes it and is reported at once
		}
		return out, err
	}
	wasKilled := d.process.killed.Err() != nil
	d.process.kill()
	ended := d.wait()
	out := history.Output{Outcome: history.Unknown}
	switch {
	case errors.Is(err, ErrDriver):
	case run.Err() != nil:
		err = run.Err()
	case ctx.Err() != nil:
		err = errors.New(late)
	case wasKilled:
		err = errors.New("the driver lost power together with the nodes")
	case ended != nil:
		return out, noAnswer{fmt.Errorf("the driver ended: %w", ended)} // ended already quotes stderr
	default:
		err = fmt.Errorf("the driver ended: %w", err)
	}
	return out, noAnswer{stderr.attachTo(err)}
}

func (d *driver) start() error {
	// Python would keep the answers in a buffer.
	p, err := newProcess(d.command, d.errs, fmt.Sprintf("BALSA_CLIENT=%d", d.client), "PYTHONUNBUFFERED=1")
	if err != nil {
		return err
	}
	if p.out, err = p.StdoutPipe(); err != nil {
		return err
	}
	d.answers = bufio.NewReader(p.out)
	if err := d.set.add(p, func() error { return d.watchdog.start(p.Cmd, p.in) }); err != nil {
		return err
	}
	d.process = p
	return nil
}

// wait waits for the end of the process.
func (d *driver) wait() error {
	err := d.process.wait()
	d.set.remove(d.process)
	d.watchdog.release(d.process)
	d.process = nil
	return err
}

// noAnswer is a [client.ErrOutcomeUnknown] with the text of its cause only.
type noAnswer struct{ error }

func (e noAnswer) Unwrap() []error { return []error{client.ErrOutcomeUnknown, e.error} }

// exchange writes a request and reads the answer, each a line.
func (d *driver) exchange(in history.Input) ([]byte, error) {
	if n := d.answers.Buffered(); n > 0 {
		extra, _ := d.answers.Peek(n)
		return nil, fmt.Errorf("%w: it wrote %q without a request; write one line per request, and messages to stderr", ErrDriver, extra)
	}
	request, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(d.trace, "> %s\n", request)
	if _, err := d.process.in.Write(append(request, '\n')); err != nil {
		return nil, err
	}
	answer, err := d.answers.ReadBytes('\n')
	// Decode each line, not the stream: the decoder waits for three bytes, and a wrong answer can be shorter.
	answer = platform.PlainText(answer)
	if err == nil {
		fmt.Fprintf(d.trace, "< %s", answer)
	}
	return answer, err
}

// parseAnswer returns the result of a request. An answer that is impossible for any store
// is an [ErrDriver]; a wrong value is not, because finding those is the purpose of a run.
func (d *driver) parseAnswer(in history.Input, answer []byte) (out history.Output, err error) {
	decoded := struct {
		history.Output
		Value *history.Text `json:"value"` // null means that there is none
		Node  any           `json:"node"`  // a name or a number
	}{}
	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	err = decoder.Decode(&decoded)
	out = decoded.Output
	if decoded.Value != nil {
		out.Value = *decoded.Value
	}
	if decoded.Node != nil {
		d.answeredBy = fmt.Sprint(decoded.Node)
	}
	model := history.Values
	if d.counts {
		model = history.Counters
		if in.Kind == history.Get && out.Outcome == history.OK {
			out.Value = cmp.Or(out.Value, "0")
		}
	}
	if err == nil && out.Outcome != unsupported {
		// Write rejects an operation that cannot be part of a history.
		op := history.Operation{Input: in, Output: out, Call: 1, Return: 1}
		err = history.Write(io.Discard, history.History{Model: model, Operations: []history.Operation{op}})
	}
	if err != nil {
		return history.Output{Outcome: history.Unknown},
			noAnswer{fmt.Errorf("%w: it answered %s to a %s: %w", ErrDriver, history.Printable(string(bytes.TrimSpace(answer))), in.Kind, err)}
	}
	switch out.Outcome {
	case history.Conflict:
		err = client.ErrConflict
	case history.Unknown:
		err = noAnswer{errors.New(`the driver answered "unknown"`)}
	case history.Failed:
		err = errors.New(`the driver answered "failed"`)
	case unsupported:
		return history.Output{Outcome: history.Failed}, errUnsupported
	}
	return out, err
}

// closeTimeout is how long a driver may take to end after its standard input.
const closeTimeout = 2 * time.Second

func (d *driver) close() {
	if d.process == nil {
		return
	}
	killer := time.AfterFunc(closeTimeout, d.process.kill)
	defer killer.Stop()
	d.process.in.Close()
	_ = d.wait() // all requests have been answered
}
