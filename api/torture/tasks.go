package torture

import (
	"context"
	"sync"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
)

// task is work that any client can do, such as the final read of a key. The clients pass it on
// until one of them has a node that answers.
type task struct {
	// try reports whether the task is done.
	try func(*worker) bool
	// giveUp is called if the run ends before that.
	giveUp func(*worker)
	number int // in the order of arrival
}

// taskQueue contains the tasks that are not done.
type taskQueue struct {
	mu      sync.Mutex
	waiting []task
	open    int // waiting or in progress
	added   int
	// marked is the number of open tasks whose number is at most mark.
	mark, marked int
}

const (
	// maxOpenTasks limits the memory while the store is down: beyond it, the clients wait for the
	// store instead of using up further keys.
	maxOpenTasks = 300
	// taskPause is the time between two looks at the queue.
	taskPause = 10 * time.Millisecond
	// probePause is the time between two probes of a client.
	probePause = 100 * time.Millisecond
)

func (q *taskQueue) add(t task) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.added++
	t.number = q.added
	q.waiting = append(q.waiting, t)
	q.open++
}

func (q *taskQueue) counts() (open, marked int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.open, q.marked
}

// markOpen marks the tasks that are open now, instead of those that were marked before.
// It returns their number.
func (q *taskQueue) markOpen() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mark, q.marked = q.added, q.open
	return q.marked
}

// tryNext lets a client try the task that has waited longest. It returns false if there is none.
func (q *taskQueue) tryNext(w *worker) bool {
	q.mu.Lock()
	if len(q.waiting) == 0 {
		q.mu.Unlock()
		return false
	}
	t := q.waiting[0]
	q.waiting = q.waiting[1:]
	q.mu.Unlock()

	done := t.try(w)

	q.mu.Lock()
	defer q.mu.Unlock()
	if done {
		q.open--
		if t.number <= q.mark {
			q.marked--
		}
	} else {
		q.waiting = append(q.waiting, t)
	}
	return true
}

// probe finds out whether the store answers this client, with a read that is not recorded.
func (w *worker) probe(ctx context.Context) {
	w.failing = w.failoverNode.probe(ctx, w.Run) != nil
	load.Pause(ctx, probePause)
}

func (n *node) probe(ctx context.Context, r *Run) error {
	_, err := n.do(ctx, r.probeRequest(), r.cfg.Timeout)
	return err
}

func (r *Run) probeRequest() history.Input {
	return history.Input{Kind: history.Get, Key: history.Text(r.prefix + "probe")}
}

// finishTasks does all tasks after the clients have ended, or gives them up when the time is over.
func (r *Run) finishTasks() {
	ctx, stop := context.WithCancel(r.ending)
	defer stop()
	forEachWorker(r.workers, r.workers, func(w, _ *worker) {
		for ctx.Err() == nil {
			switch open, _ := r.tasks.counts(); {
			case open == 0:
				stop()
			case w.failing:
				w.probe(ctx)
			case !r.tasks.tryNext(w):
				load.Pause(ctx, taskPause)
			}
		}
	})
	for _, t := range r.tasks.waiting {
		t.giveUp(r.workers[0])
	}
}

// awaitTasks waits until the clients have done the tasks that are open now, or stop working. It
// returns false if they finish none of these for a whole timeout, of which the caller has already
// waited a part. Later tasks do not count: in a store that only reads, the final reads of further
// keys would restart the timer forever.
func (r *Run) awaitTasks(timeout, waited time.Duration) bool {
	for before, since := r.tasks.markOpen(), time.Now().Add(-waited); r.working.Err() == nil; load.Pause(r.working, taskPause) {
		switch _, left := r.tasks.counts(); {
		case left == 0:
			return true
		case left != before:
			before, since = left, time.Now()
		case time.Since(since) > timeout:
			return false
		}
	}
	return true
}
