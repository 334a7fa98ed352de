package forward

import "github.com/admitd/admit/server/internal/limiter"

const (
	// maxCalls limits the open calls to one node, except those that may wait (see Call.Waits). maxQueuedBytes
	// limits the size of the requests not yet sent.
	maxCalls       = 16384
	maxQueuedBytes = 64 << 20
	// maxWaiting limits the calls that may wait. They have their own limit so that they cannot crowd out Release
	// calls, which free the capacity that they are waiting for.
	maxWaiting = 65536
	// maxOpen is above what one link can have open, with the fifth more that it accepts from light callers.
	maxOpen = (maxCalls + maxWaiting) * 5 / 4
)

// room limits the calls on a link. One tenant or credential cannot fill it for the others; see limiter.Waits.
type room struct{ calls, waiting, bytes *limiter.Waits }

func newRoom() room {
	return room{limiter.NewWaits(maxCalls, 1), limiter.NewWaits(maxWaiting, 1), limiter.NewWaits(maxQueuedBytes, MaxRequest)}
}

func (r room) of(p *pending) *limiter.Waits {
	if p.waits {
		return r.waiting
	}
	return r.calls
}

// enter counts a call as open and queued, and reports whether it fits.
func (r room) enter(p *pending) (ok bool) {
	p.open, ok = r.of(p).Enter(p.frame.Principal, p.tenant, 1)
	if !ok {
		return false
	}
	p.queued, ok = r.bytes.Enter(p.frame.Principal, p.tenant, int64(len(p.frame.Request)))
	if !ok {
		r.leave(p)
	}
	return ok
}

// dequeue stops counting a call's bytes. It is idempotent.
func (r room) dequeue(p *pending) {
	r.bytes.Leave(p.queued)
	p.queued = limiter.Wait{}
}

func (r room) leave(p *pending) {
	r.dequeue(p)
	r.of(p).Leave(p.open)
}
