package limit

import (
	"slices"

	"github.com/admitd/admit/admission/internal/logtime"
)

// Carried is the usage of a refilling bucket that did not fit into a tenant's smaller plan. Counting it there could
// lock the tenant out for hours, and forgiving it would refill the larger plan on every switch. So it counts only if
// the tenant moves up again before the larger plan would have refilled it.
type Carried struct {
	Bucket string
	// Tokens were used when the bucket had this Capacity.
	Tokens, Capacity int64
	Until            logtime.Instant
}

// carriedOf returns what is still carried of a bucket. Its Tokens may be 0.
func (a *Account) carriedOf(bucket string, now logtime.Instant) Carried {
	for _, c := range a.carried {
		if c.Bucket == bucket && now < c.Until {
			return c
		}
	}
	return Carried{Bucket: bucket}
}

// add carries what a change of plan has cut from a bucket's usage.
func (c *Carried) add(was *spec, used, kept int64, now logtime.Instant) {
	if was.refill == 0 || used <= kept {
		return
	}
	before := state{used: used, at: now}
	c.Tokens, c.Capacity = min(c.Tokens+used-kept, maxCounted), max(c.Capacity, was.capacity)
	c.Until = max(c.Until, before.readyAt(was, was.capacity, 0))
}

// restore charges a bucket whose capacity has grown. Below the capacity that the tokens were used at, it creates no debt.
func (c *Carried) restore(was *spec, b *Bucket) {
	if b.spec.refill == 0 || b.spec.capacity <= was.capacity {
		return
	}
	n := b.state.debtRoom(b.spec, c.Tokens)
	if b.spec.capacity < c.Capacity {
		n = min(n, max(b.spec.capacity-b.state.used, 0))
	}
	b.state.used, c.Tokens = b.state.used+n, c.Tokens-n
}

// DropCarried forgives what is carried of a bucket.
func (a *Account) DropCarried(bucket string) {
	a.carried = slices.DeleteFunc(slices.Clone(a.carried), func(c Carried) bool { return c.Bucket == bucket })
}

// Carried returns what is carried, for a snapshot. The caller must not modify it.
func (a *Account) Carried() []Carried { return a.carried }
