package sidecar

import (
	"context"
	"slices"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// pauseCheckInterval is the delay between checks for pauses. The cluster cannot revoke a
// share, so the sidecar has to ask.
const pauseCheckInterval = 250 * time.Millisecond

// fallbackCheckInterval is how often the check also covers keys that have only a
// fallback. A revoked credential must be noticed before an outage hides it.
const fallbackCheckInterval = 2 * time.Second

// watchPauses returns the shares of paused or denied keys until the lender is closed.
func (l *lender) watchPauses() {
	var checkedAll time.Time
	for l.ctx.Err() == nil {
		list := l.book.heldKeys
		if time.Since(checkedAll) >= fallbackCheckInterval {
			list, checkedAll = l.book.grantingKeys, time.Now()
		}
		for keys := range slices.Chunk(list(), maxItems) {
			l.checkPauses(keys)
		}
		l.pause(pauseCheckInterval, nil)
	}
}

// checkPauses sends a dry run for each key. Its cost is 0, so that a bucket whose tokens
// are all leased does not deny it.
func (l *lender) checkPauses(keys []shareKey) {
	req := &admitv1.BatchAcquireRequest{}
	for _, k := range keys {
		req.Requests = append(req.Requests, &admitv1.AcquireRequest{
			Pool: k.pool, Tenant: k.tenant, Category: k.category, RateOnly: true, DryRun: true, Cost: new(int64),
		})
	}
	ctx, cancel := context.WithTimeout(l.ctx, leaseWithin)
	defer cancel()
	resp, err := l.admission.BatchAcquire(ctx, req)
	if denied(err) {
		l.log.Warn("the cluster rejected the sidecar's credential; dropping all leased tokens and fallbacks", "error", err)
		l.book.denyAll()
		return
	}
	if err != nil {
		l.log.Debug("checking for pauses failed", "keys", len(keys), "error", err)
		return
	}
	for i, r := range resp.GetResults()[:min(len(keys), len(resp.GetResults()))] {
		// Only the first reason is reported, so any that sorts earlier can hide a pause.
		if shed := r.GetResponse().GetDecision().GetShed(); shed != nil && shed.GetReason() <= admitv1.Reason_REASON_PROVIDER_PAUSED {
			l.book.revoke(keys[i])
		}
	}
}

// heldKeys returns the keys that have leased tokens.
func (b *shareBook) heldKeys() (keys []shareKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.agenda.tree.Scan(func(a *account) bool {
		if a.left > 0 {
			keys = append(keys, a.key)
		}
		return true
	})
	return keys
}

// revoke stops granting from a key's shares and queues them for release.
func (b *shareBook) revoke(key shareKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.accounts[key]; e != nil {
		a := e.Value.(*account)
		b.giveBackAll(a, "paused")
		b.schedule(a)
	}
}
