package reference

import (
	"math/big"
	"slices"
	"sort"
	"time"

	"github.com/admitd/admit/admission"
)

// A paced bucket queues the tokens that come back until pacedUntil. Each takes its share of the period to
// leave the queue, and the one whose turn has begun can be taken.

// timeOf is the share of the period that some tokens stand for.
func (terms naiveTerms) timeOf(tokens int64) time.Duration {
	if tokens >= terms.capacity {
		return terms.period
	}
	return time.Duration(floorOf(max(tokens, 0), int64(terms.period), terms.capacity))
}

// tokensOf are the whole tokens that some time stands for.
func (terms naiveTerms) tokensOf(d time.Duration) int64 {
	return floorOf(int64(min(d, terms.period)), terms.capacity, int64(terms.period))
}

func floorOf(a, b, divisor int64) int64 {
	product := new(big.Int).Mul(big.NewInt(a), big.NewInt(b))
	return product.Quo(product, big.NewInt(divisor)).Int64()
}

// queueEnd is when the tokens that have come back by an instant will all have left the queue.
func (b *naiveBucket) queueEnd(terms naiveTerms, at admission.Instant) admission.Instant {
	end, together := b.pacedEnd, int64(0)
	for i, s := range b.spent {
		back := s.at.Add(terms.period)
		if back > min(at, b.pacedUntil) {
			break
		}
		if together++; i+1 == len(b.spent) || b.spent[i+1] != s {
			free := terms.capacity - b.lent - b.inSpan(terms, back)
			end, together = min(max(end, back).Add(terms.timeOf(together)), back.Add(terms.timeOf(free))), 0
		}
	}
	return end
}

func (b *naiveBucket) queued(terms naiveTerms, at admission.Instant) int64 {
	if end := b.queueEnd(terms, at); end > at {
		return terms.tokensOf(end.Sub(at) - 1)
	}
	return 0
}

// unqueue lets some tokens leave the queue at once.
func (b *naiveBucket) unqueue(terms naiveTerms, at admission.Instant, tokens int64) {
	if tokens >= b.queued(terms, at) {
		b.pacedEnd = 0
	} else {
		b.pacedEnd = b.pacedEnd.Add(-terms.timeOf(tokens))
	}
}

// slidingWait is the time until some tokens have come back and left the queue.
func (b *naiveBucket) slidingWait(terms naiveTerms, at admission.Instant, tokens int64) time.Duration {
	missing := func(at admission.Instant) int64 { return b.inSpan(terms, at) + b.queued(terms, at) }
	if b.pacedUntil == 0 {
		return b.stillSpent(terms, at)[tokens-1].at.Add(terms.period).Sub(at)
	}
	most := missing(at) - tokens
	return time.Duration(sort.Search(int(2*terms.period), func(wait int) bool { return missing(at.Add(time.Duration(wait))) <= most }))
}

// noteMissedBurst is for a permit that is being released, whose tenant is at its cap and has more such work. It
// notes the sliding POOL buckets that have given more since the grant than their rate and the tenant's slots explain.
func (n *naive) noteMissedBurst(permit *naivePermit) {
	p, d, whole := permit.pool, permit.demand(), permit.orWhole()
	more := n.headOf(p, d, dueSource) != nil || n.headOf(p, d, slotSource) != nil
	last := !slices.ContainsFunc(n.permits, func(o *naivePermit) bool { return o != permit && o.whole == whole })
	if whole.uncounted || !more || !last || len(n.tenantSlots(p, permit.tenant, permit.lane)) == 0 {
		return
	}
	slots := int64(len(deleteIf(n.permits, func(o *naivePermit) bool { return o.uncounted || o.pool != p || o.demand() != d })))
	for i, b := range p.policy.Buckets {
		terms, held := p.bucketTerms(i, ""), n.t.Sub(permit.granted)
		c, charged := permit.chargeIn(i)
		if !charged || c.amount == 0 || b.Scope != admission.ScopePool || !b.Sliding || held >= b.Period {
			continue
		}
		since := deleteIf(c.bucket.spent, func(s naiveSpending) bool { return s.at < permit.granted })
		if int64(len(since)) > terms.tokensOf(held)+slots*c.amount {
			p.missedBursts = append(p.missedBursts, b.Name)
		}
	}
}

// paceMissedBursts paces those buckets for a period, if some first work lacks their tokens.
func (n *naive) paceMissedBursts(p *naivePool) {
	for _, name := range p.missedBursts {
		if slices.ContainsFunc(n.survey(p, nil, false), func(f naiveFirst) bool { return slices.Contains(f.lacks, name) }) {
			i := p.bucketNamed(name)
			terms := p.bucketTerms(i, "")
			p.buckets[i].settle(terms, n.t)
			p.buckets[i].pacedUntil = n.t.Add(terms.period)
		}
	}
	p.missedBursts = nil
}
