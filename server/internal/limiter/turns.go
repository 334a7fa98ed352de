package limiter

import (
	"context"
	"sync"
)

// Turns limits how many long reads run at once. A caller holds or waits for at most half of the slots, and its other
// reads queue behind those. So however many reads it sends, another caller waits for about one.
type Turns struct {
	slots chan struct{}

	mu      sync.Mutex
	callers map[caller]*callerQueue
}

// caller includes the credential, so that one credential cannot take the turns of another's tenants.
type caller struct{ credential, tenant string }

type callerQueue struct {
	slots chan struct{}
	// reads counts those that run or wait. It is guarded by Turns.mu.
	reads int
}

// NewTurns returns a limit of that many reads.
func NewTurns(slots int) *Turns {
	return &Turns{slots: make(chan struct{}, slots), callers: map[caller]*callerQueue{}}
}

// Wait returns when a read may start. Unless it fails, the caller must call done after the read.
func (t *Turns) Wait(ctx context.Context, credential, tenant string) (done func(), err error) {
	who := caller{credential, tenant}
	own := t.join(who)
	if err := take(ctx, own); err != nil {
		t.leave(who)
		return nil, err
	}
	if err := take(ctx, t.slots); err != nil {
		<-own
		t.leave(who)
		return nil, err
	}
	return func() {
		<-t.slots
		<-own
		t.leave(who)
	}, nil
}

func take(ctx context.Context, slots chan<- struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *Turns) join(who caller) (own chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.callers[who]
	if q == nil {
		q = &callerQueue{slots: make(chan struct{}, max(1, cap(t.slots)/2))}
		t.callers[who] = q
	}
	q.reads++
	return q.slots
}

func (t *Turns) leave(who caller) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.callers[who]
	if q.reads--; q.reads == 0 {
		delete(t.callers, who)
	}
}
