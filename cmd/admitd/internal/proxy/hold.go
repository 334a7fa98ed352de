package proxy

import (
	"bytes"
	"io"
	"time"
)

// A provider can refuse a call inside a 200. So for a provider.Counted call, the proxy holds the response's headers
// until its first output or error, because until then the call can still be retried or sent to another target.

const (
	maxHold = 3 * time.Second
	// maxHeldStream limits the buffered start of a stream. It is large because the first events can repeat the
	// request's instructions and tools. Any other response that is longer than maxHeldBody is assumed not to be an
	// error.
	maxHeldStream = 256 << 10
	maxHeldBody   = 4 << 10
)

// hold buffers a stream until it shows output or an error, and any other response until it ends, within the limits
// above. length is the Content-Length, or -1.
func (b *responseBody) hold(length int64) {
	limit := maxHeldStream
	if !b.usage.Stream() {
		limit = maxHeldBody
		if length > maxHeldBody {
			return
		}
	}
	if length < 0 { // with a Content-Length, the body should be ready, and needs no deadline
		b.source.deadline = time.Now().Add(maxHold)
		defer func() { b.source.deadline = time.Time{} }()
	}
	piece := copyBuffers.Get()
	defer copyBuffers.Put(piece)
	for b.err == nil && len(b.start) <= limit && !(b.usage.Stream() && (b.usage.Begun() || b.usage.Failed())) {
		n, _ := b.readTarget(piece) // b.err keeps the error for a later Read
		b.start = append(b.start, piece[:n]...)
		if n == 0 {
			return
		}
	}
}

// deadlineBody is a body whose Read returns (0, nil) at the deadline, if one is set. The underlying read continues, and
// a later Read returns its data.
type deadlineBody struct {
	io.ReadCloser
	deadline time.Time
	// pending delivers the result of the read in flight. rest is the part of a result that has not been returned yet.
	pending chan readResult
	rest    readResult
}

type readResult struct {
	data []byte
	err  error
}

func (b *deadlineBody) Read(p []byte) (int, error) {
	if len(b.rest.data) == 0 && b.rest.err == nil {
		if b.pending == nil && b.deadline.IsZero() {
			return b.ReadCloser.Read(p)
		}
		b.await()
	}
	n := copy(p, b.rest.data)
	b.rest.data = b.rest.data[n:]
	if len(b.rest.data) > 0 {
		return n, nil
	}
	return n, b.rest.err
}

func (b *deadlineBody) await() {
	if b.pending == nil {
		result := make(chan readResult, 1)
		b.pending = result
		go func() {
			piece := copyBuffers.Get()
			defer copyBuffers.Put(piece)
			n, err := b.ReadCloser.Read(piece)
			result <- readResult{bytes.Clone(piece[:n]), err}
		}()
	}
	var late <-chan time.Time
	if !b.deadline.IsZero() {
		late = time.After(time.Until(b.deadline))
	}
	select {
	case b.rest = <-b.pending:
		b.pending = nil
	case <-late:
	}
}
