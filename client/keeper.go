package client

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxRenew is the most tokens that one Renew takes.
const maxRenew = 1000

// keeper renews the permits that are held. One goroutine, started with the
// client and ended by close, batches those that are due. Batches run concurrently,
// so a hung Renew delays no other; a lease is in at most one at a time.
type keeper struct {
	permits PermitCalls
	stop    context.CancelFunc
	done    chan struct{}
	changed chan struct{} // a token, when a lease was added or rescheduled

	mu     sync.Mutex
	leases map[*lease]struct{}
	// wakeAt is when the goroutine next scans the leases. A new lease wakes it only if it is due earlier.
	wakeAt time.Time
	closed bool
}

// lease is a held permit. keeper.mu guards it.
type lease struct {
	token    string
	ttl      time.Duration
	renewAt  time.Time
	renewing bool // a Renew is in flight
	// stopBy is when the holder must stop, and atMaxHold whether that is the end of max_hold.
	stopBy    time.Time
	atMaxHold bool
	// expiry cancels then. Most leases end before their first renewal, so it is nil until that.
	expiry *time.Timer
	cancel context.CancelCauseFunc
}

func (l *lease) startExpiry() {
	cause := ErrPermitLost
	if l.atMaxHold {
		cause = ErrMaxHold
	}
	l.stopExpiry()
	l.expiry = time.AfterFunc(time.Until(l.stopBy), func() { l.cancel(cause) })
}

func (l *lease) stopExpiry() {
	if l.expiry != nil {
		l.expiry.Stop()
	}
}

func newKeeper(p PermitCalls) *keeper {
	ctx, stop := context.WithCancel(context.Background())
	k := &keeper{
		permits: p, stop: stop,
		done:    make(chan struct{}),
		changed: make(chan struct{}, 1),
		leases:  make(map[*lease]struct{}),
	}
	go k.run(ctx)
	return k
}

// close ends the renewing and waits for it.
func (k *keeper) close() {
	k.stop()
	<-k.done
	k.mu.Lock()
	defer k.mu.Unlock()
	k.closed = true
	for l := range k.leases {
		l.startExpiry()
	}
}

// hold renews p until letGo is called. The context ends with the permit, with
// ErrCancelled or a cause that matches ErrPermitLost.
func (k *keeper) hold(ctx context.Context, p *Permit) (held context.Context, letGo func()) {
	held, cancel := context.WithCancelCause(ctx)
	l := &lease{token: p.Token, ttl: p.TTL, renewAt: p.Asked.Add(p.TTL / 3), stopBy: p.StopBy(), atMaxHold: p.AtMaxHold, cancel: cancel}
	k.mu.Lock()
	if k.closed {
		l.startExpiry()
	}
	k.leases[l] = struct{}{}
	if l.renewAt.Before(k.wakeAt) {
		k.wakeAt = l.renewAt
		k.wake()
	}
	k.mu.Unlock()
	return held, func() {
		k.mu.Lock()
		_, live := k.leases[l]
		p.holdEnded.Store(live && l.atMaxHold && !time.Now().Before(l.stopBy))
		k.forgetLocked(l)
		k.mu.Unlock()
		cancel(nil)
	}
}

func (k *keeper) wake() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

func (k *keeper) forgetLocked(l *lease) {
	l.stopExpiry()
	delete(k.leases, l)
}

func (k *keeper) run(ctx context.Context) {
	defer close(k.done)
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		batch, wait := k.due(time.Now())
		if len(batch) > 0 {
			calls.Go(func() { k.renew(ctx, batch) })
			if ctx.Err() == nil {
				continue
			}
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-k.changed:
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// due takes the leases to renew now, or returns the time until the next is due. A batch also
// includes leases that are due within a tenth of their TTL.
func (k *keeper) due(now time.Time) (batch []*lease, wait time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	wait = time.Hour
	var soon []*lease
	for l := range k.leases {
		if l.renewing {
			continue
		}
		left := l.renewAt.Sub(now)
		switch {
		case left <= 0:
			batch = append(batch, l)
		case left <= l.ttl/10:
			soon = append(soon, l)
		}
		wait = min(wait, left)
	}
	if len(batch) > 0 {
		batch = append(batch, soon...)
	}
	batch = batch[:min(len(batch), maxRenew)]
	for _, l := range batch {
		if l.renewing = true; l.expiry == nil {
			l.startExpiry()
		}
	}
	k.wakeAt = now.Add(wait)
	return batch, wait
}

// renew sends one Renew. If that fails each lease is tried again a little later,
// until its holder has to stop.
func (k *keeper) renew(ctx context.Context, batch []*lease) {
	defer k.wake()
	req := &admitv1.RenewRequest{Tokens: make([]string, len(batch))}
	shortest := time.Hour
	k.mu.Lock()
	for i, l := range batch {
		req.Tokens[i] = l.token
		shortest = min(shortest, l.ttl)
	}
	k.mu.Unlock()

	asked := time.Now()
	call, cancel := context.WithTimeout(ctx, shortest/5)
	defer cancel()
	resp, err := k.permits.Renew(call, req)
	denied := status.Code(err) == codes.PermissionDenied
	if denied && len(batch) > 1 { // one permit out of scope must not cost the others their leases
		var halves sync.WaitGroup
		for half := range slices.Chunk(batch, (len(batch)+1)/2) {
			halves.Go(func() { k.renew(ctx, half) })
		}
		halves.Wait()
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	for i, l := range batch {
		l.renewing = false
		switch {
		case denied:
			l.renewAt = time.Now().Add(l.ttl / 3)
		case err != nil || i >= len(resp.GetResults()):
			pause := l.ttl / 20
			l.renewAt = time.Now().Add(pause/2 + rand.N(pause/2+1))
		default:
			k.settleLocked(l, resp.GetResults()[i], asked)
		}
	}
}

// settleLocked takes in what became of one lease.
func (k *keeper) settleLocked(l *lease, r *admitv1.RenewResult, asked time.Time) {
	if _, held := k.leases[l]; !held {
		return // let go while the Renew was on its way
	}
	switch r.GetResult() {
	case admitv1.LeaseResult_LEASE_RESULT_RENEWED:
		// What is left of a max_hold shrinks to 0, and must not shorten the interval with it.
		left := r.GetExpiresIn().AsDuration()
		if !r.GetAtMaxHold() || left > l.ttl {
			l.ttl = left
		}
		l.renewAt = asked.Add(l.ttl / 3)
		l.stopBy, l.atMaxHold = stopBy(asked, left, r.GetAtMaxHold()), r.GetAtMaxHold()
		l.startExpiry()
	case admitv1.LeaseResult_LEASE_RESULT_CANCELLED:
		k.forgetLocked(l)
		l.cancel(ErrCancelled)
	default:
		k.forgetLocked(l)
		l.cancel(lossError(r.GetLossReason()))
	}
}
