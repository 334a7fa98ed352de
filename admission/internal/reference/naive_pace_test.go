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

// noteMissedBurst is for a permit that is being released. For the work that its tenant's caps hold, it notes the
// sliding POOL buckets that have given more since the grant than their rate and that work's slots explain.
func (n *naive) noteMissedBurst(permit *naivePermit) {
	p, whole, held := permit.pool, permit.orWhole(), n.t.Sub(permit.granted)
	if whole.uncounted || slices.ContainsFunc(n.permits, func(o *naivePermit) bool { return o != permit && o.whole == whole }) {
		return
	}
	for _, d := range p.tenant(permit.tenant).demands {
		slots := int64(len(deleteIf(n.permits, func(o *naivePermit) bool { return o.uncounted || o.pool != p || o.demand() != d })))
		for _, source := range []int{dueSource, slotSource} {
			head := n.headOf(p, d, source)
			if head == nil || len(n.tenantSlots(p, permit.tenant, d.lane)) == 0 {
				continue
			}
			for _, b := range p.draws(d, head.want, n.t, admission.ScopePool) {
				since := deleteIf(b.spent, func(s naiveSpending) bool { return s.at < permit.granted })
				if b.terms.sliding && held < b.terms.period && int64(len(since)) > b.terms.tokensOf(held)+slots*b.asked {
					p.missedBursts = append(p.missedBursts, b.policy.Name)
				}
			}
		}
	}
}

// paceForSkipped paces the sliding buckets that a skipped work's lease lacked, if another tenant wants anything.
func (n *naive) paceForSkipped(p *naivePool, f *naiveFirst) {
	other := func(d *naiveDemand) bool {
		own, open, _ := n.stands(p, d, n.t, n.w)
		return d.tenant != f.d.tenant && (open || len(own) > 0)
	}
	for _, b := range p.draws(f.d, f.want, n.t, admission.ScopePool) {
		if b.terms.sliding && slices.Contains(f.lease.lacked, b.policy.Name) && slices.ContainsFunc(p.demands(), other) {
			b.pace(b.terms, n.t)
		}
	}
}

func (b *naiveBucket) pace(terms naiveTerms, at admission.Instant) {
	b.settle(terms, at)
	b.pacedUntil = at.Add(terms.period)
}

// paceMissedBursts paces those buckets for a period, if some first work lacks their tokens.
func (n *naive) paceMissedBursts(p *naivePool) {
	for _, name := range p.missedBursts {
		if slices.ContainsFunc(n.survey(p, nil, false), func(f naiveFirst) bool { return slices.Contains(f.lacks, name) }) {
			i := p.bucketNamed(name)
			p.buckets[i].pace(p.bucketTerms(i, ""), n.t)
		}
	}
	p.missedBursts = nil
}
