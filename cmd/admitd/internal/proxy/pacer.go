package proxy

import (
	"cmp"
	"context"
	"net/http/httptrace"
	"sync"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// pacer enforces a sliding bucket's limit a second time, on the times at which this proxy sends requests. The bucket
// counts a call when it is granted, so a call that is delayed after that could otherwise push the next period over the
// provider's limit.
type pacer struct {
	period time.Duration
	// recent is a semaphore with an item for each call that is being sent, or was sent in the last period.
	recent chan struct{}
	// retired is closed when a policy change replaces or removes this pacer.
	retired chan struct{}
}

// pacers are a pool's pacers, by bucket.
type pacers map[string]*pacer

// newPacers returns a pacer for each sliding POOL bucket that counts requests, and reuses those in old whose limit is
// unchanged. Periods of a minute or more get no pacer, because the policy can include a margin for delays at little
// cost.
func newPacers(buckets []*admitv1.Bucket, old pacers) pacers {
	all := pacers{}
	for _, b := range buckets {
		period := b.GetPeriod().AsDuration()
		if !b.GetSliding() || b.GetScope() != admitv1.Bucket_POOL || b.GetCharge() != admitv1.Bucket_PERMIT || period >= time.Minute {
			continue
		}
		p := old[b.GetName()]
		if p == nil || p.period != period || int64(cap(p.recent)) != b.GetCapacity() {
			p = &pacer{period, make(chan struct{}, b.GetCapacity()), make(chan struct{})}
		}
		all[b.GetName()] = p
	}
	return all
}

// retire wakes the calls that wait on any pacer that is not in next.
func (old pacers) retire(next pacers) {
	for name, p := range old {
		if next[name] != p {
			close(p.retired)
		}
	}
}

// enter waits for a place in each pacer. It holds none if ctx ends or a pacer is retired first.
func enter(ctx context.Context, all []*pacer) bool {
	for i, p := range all {
		select {
		case p.recent <- struct{}{}:
			continue
		case <-p.retired:
		case <-ctx.Done():
		}
		for _, p := range all[:i] {
			<-p.recent
		}
		return false
	}
	return true
}

// pace waits until the current policy's pacers allow a call of a category. The call must use the returned
// context, and call sent when it has a response or has failed.
func (w *poolWatcher) pace(ctx context.Context, category string) (_ context.Context, sent func(), err error) {
	var all []*pacer
	for entered := false; !entered; entered = enter(ctx, all) {
		l := cmp.Or(w.last.Load(), unknownPool).limits[category]
		if ctx.Err() != nil || l == nil || len(l.pacers) == 0 {
			return ctx, func() {}, ctx.Err()
		}
		all = l.pacers
	}
	sent = sync.OnceFunc(func() {
		for _, p := range all {
			// Free the place 5% early. Delayed calls then catch up, so the backlog stays in the cluster's queue
			// and not here.
			time.AfterFunc(p.period-p.period/20, func() { <-p.recent })
		}
	})
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { sent() }}), sent, nil
}
