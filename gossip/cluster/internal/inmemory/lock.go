package inmemory

import (
	"sync"
	"sync/atomic"
)

// machineLock is the reader/writer lock of a [node.Machine]. Unlike with a [sync.RWMutex], a caller can stop
// waiting, and can find out who holds the lock: that is the user's code, which may never return.
type machineLock struct {
	// turn holds a token while a writer has the lock or waits for the readers to leave. A reader holds
	// it only while it enters.
	turn    chan struct{}
	readers sync.WaitGroup

	reading atomic.Int64           // the number of readers
	method  atomic.Pointer[string] // the method of the machine that the writer calls
}

// enter takes the token. It gives up if it has to wait and one of the channels, which may be nil, is closed.
func (l *machineLock) enter(cancel, interrupt <-chan struct{}) bool {
	select {
	case l.turn <- struct{}{}:
		return true
	default:
	}
	select {
	case l.turn <- struct{}{}:
		return true
	case <-cancel:
	case <-interrupt:
	}
	return false
}

func (l *machineLock) lockForReading(cancel, interrupt <-chan struct{}) bool {
	if !l.enter(cancel, interrupt) {
		return false
	}
	l.readers.Add(1)
	l.reading.Add(1)
	<-l.turn
	return true
}

func (l *machineLock) unlockForReading() {
	l.reading.Add(-1)
	l.readers.Done()
}

func (l *machineLock) lock(method string, interrupt <-chan struct{}) bool {
	if !l.enter(nil, interrupt) {
		return false
	}
	l.readers.Wait()
	l.method.Store(&method)
	return true
}

func (l *machineLock) unlock() {
	l.method.Store(nil)
	<-l.turn
}

// holder describes the code that holds the lock, or returns "".
func (l *machineLock) holder() string {
	if method := l.method.Load(); method != nil {
		return *method + " of the state machine" // must match node.BusyMarshaling
	}
	if l.reading.Load() > 0 {
		return "a Read callback"
	}
	return ""
}

// isClosed reports whether a channel is closed. It must be one on which nothing is sent.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
