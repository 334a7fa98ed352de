package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// maxErrorBytes is how much of an error's body is examined before it is passed on.
const maxErrorBytes = 64 << 10

// responseBody passes the target's response to the caller. Close does not close the source; it only signals the
// goroutine that holds the permit.
type responseBody struct {
	usage  *provider.UsageReader
	source *deadlineBody
	caller *http.ResponseController
	// received is called after each read that returns data.
	received func()
	// accepted is called once the provider has begun the work. acceptedAt is when the response first showed that.
	accepted   func()
	acceptedAt time.Time
	// onInput is called once a stream has reported its input.
	onInput func(provider.Usage)
	// silence cancels the call, and sets stalled, if a read takes longer than timeout.
	silence *time.Timer
	timeout time.Duration
	stalled *atomic.Bool
	// start buffers the bytes that were read ahead of the caller. err is the error that ended reading.
	start  []byte
	err    error
	closed chan struct{}
	once   sync.Once
}

func newResponseBody(usage *provider.UsageReader, source *deadlineBody, timeout time.Duration, stalled *atomic.Bool, cancel func()) *responseBody {
	b := &responseBody{usage: usage, source: source, stalled: stalled, closed: make(chan struct{})}
	b.timeout, b.silence = timeout, time.AfterFunc(timeout, func() {
		b.stalled.Store(true)
		cancel()
	})
	b.silence.Stop()
	return b
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (b *responseBody) readTarget(p []byte) (n int, err error) {
	if b.err != nil {
		return 0, b.err
	}
	b.silence.Reset(b.timeout)
	n, b.err = b.usage.Read(p)
	b.silence.Stop()
	if n > 0 {
		b.received()
	}
	b.notify()
	return n, b.err
}

// notify calls accepted and onInput, each at most once, as soon as the data read so far meets its condition.
func (b *responseBody) notify() {
	if b.acceptedAt.IsZero() && b.usage.Accepted() {
		b.acceptedAt = time.Now()
	}
	if b.accepted != nil && !b.acceptedAt.IsZero() {
		b.accepted()
		b.accepted = nil
	}
	if b.onInput != nil {
		if input, known := b.usage.Input(); known {
			b.onInput(input)
			b.onInput = nil
		}
	}
}

// readStart buffers up to maxErrorBytes of the body in b.start.
func (b *responseBody) readStart() {
	b.start, _ = io.ReadAll(io.LimitReader(readerFunc(b.readTarget), maxErrorBytes)) // b.err keeps it for a later Read
}

// drain reads and discards the rest of the response, until it ends or the call is cancelled.
func (b *responseBody) drain() { _, _ = io.Copy(io.Discard, readerFunc(b.readTarget)) }

func (b *responseBody) Read(p []byte) (n int, err error) {
	_ = b.caller.SetWriteDeadline(time.Time{}) // on HTTP/2, a deadline would fire while we wait for the target
	n = copy(p, b.start)
	if n > 0 {
		b.start = b.start[n:]
		if len(b.start) == 0 {
			b.start = nil // free the buffer, since a stream can last for minutes
		}
	} else {
		n, err = b.readTarget(p)
	}
	_ = b.caller.SetWriteDeadline(time.Now().Add(callerTimeout)) // a caller that stops reading loses its permit
	return n, err
}

func (b *responseBody) Close() error {
	b.once.Do(func() { close(b.closed) })
	return nil
}

// abandoned reports whether the proxy has cut the response short, for a caller that left or a lost permit.
func (b *responseBody) abandoned() bool {
	return errors.Is(b.err, context.Canceled) && !b.stalled.Load()
}

// broken reports whether the target broke the response off, or stalled.
func (b *responseBody) broken() bool {
	if b.err == io.EOF {
		return b.usage.Thinking()
	}
	return b.err != nil && !b.abandoned()
}

// endedAtWork reports whether the target may have done work that the response does not show. An error before any output
// means that it did none.
func (b *responseBody) endedAtWork() bool {
	if b.usage.Failed() {
		return b.usage.Stream() && b.usage.Begun()
	}
	return b.broken()
}
