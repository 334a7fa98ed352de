package admission

import (
	"math/big"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file has the checks that properties_quota_test.go uses: no bucket grants too much, and no
// work is held without a cause.

// quotaAudit books each bucket's grants as a provider would count them: a cost that is settled
// lower counts as lower from the time of its grant.
type quotaAudit struct {
	buckets []*auditedBucket
	// of holds the charges of each permit.
	of map[Token][]*auditedCharge
	// live reports whether a permit has not ended.
	live func(Token) bool
}

// auditedBucket is the record of one bucket. It is reset when the policy changes the bucket.
type auditedBucket struct {
	BucketPolicy
	highest Wall
	// charges is keyed by tenant and key value, where the scope distinguishes them.
	charges map[[2]string][]*auditedCharge
}

type auditedCharge struct {
	permit         Token
	at             Instant
	window         Wall
	tokens         int64
	meter          string
	metered, fixed bool
}

// follow records the policy and the wall clock of a log entry.
func (a *quotaAudit) follow(p *PoolPolicy, w Wall) {
	old := a.buckets
	a.buckets = nil
	for _, policy := range p.Buckets {
		b := &auditedBucket{BucketPolicy: policy, charges: map[[2]string][]*auditedCharge{}}
		if i := slices.IndexFunc(old, func(b *auditedBucket) bool { return b.BucketPolicy == policy }); i >= 0 {
			b = old[i]
		}
		b.highest = max(b.highest, w)
		a.buckets = append(a.buckets, b)
	}
}

func (a *quotaAudit) settle(op *Release) {
	spent := op.ActualCost > 0
	for _, actual := range op.ActualCosts.All() {
		spent = spent || actual > 0
	}
	for _, c := range a.of[op.Token] {
		actual, named := op.ActualCosts.Get(c.meter)
		if !named && !c.metered && op.ActualCost != Absent {
			actual, named = op.ActualCost, true
		}
		forgiven := op.Outcome == OutcomeNotStarted || op.Outcome == OutcomeThrottled && c.window != 0
		if named && !c.fixed {
			c.tokens = min(c.tokens, actual)
		} else if forgiven && !(c.fixed && spent) {
			c.tokens = 0
		}
	}
	delete(a.of, op.Token)
}

// book charges a grant to the selected buckets that apply to it, and fails if one has granted too
// much.
func (a *quotaAudit) book(t tester, now Instant, p Permit, u limit.Usage, selected func(*auditedBucket) bool) {
	for _, b := range a.buckets {
		value, hasKey := u.Keys.Get(b.Key)
		if !selected(b) || b.Categories != "" && !b.Categories.Has(u.Category) || b.Scope == ScopeKey && !hasKey || b.Concurrent && u.Slotless {
			continue
		}
		c := &auditedCharge{permit: p.Token, at: now, meter: b.Meter, fixed: b.PerPermit}
		if c.tokens, c.metered = u.Costs.Get(b.Meter); b.PerPermit {
			c.tokens = 1
		} else if !c.metered {
			c.tokens = u.Cost
		}
		if b.Calendar.Window != 0 {
			c.window = b.highest / windowLength(b.Calendar)
		}
		owner := [2]string{p.Tenant, value}
		if b.Scope == ScopePool {
			owner = [2]string{}
		} else if b.AllTenants {
			owner[0] = ""
		}
		if b.charges[owner] = append(b.charges[owner], c); b.Concurrent {
			b.charges[owner] = slices.DeleteFunc(b.charges[owner], func(old *auditedCharge) bool { return old != c && !a.live(old.permit) })
		} else {
			a.of[p.Token] = append(a.of[p.Token], c)
		}
		b.verify(t, b.charges[owner])
	}
}

// verify checks every interval that ends with the last charge.
func (b *auditedBucket) verify(t tester, charges []*auditedCharge) {
	last, sum := charges[len(charges)-1], int64(0)
	for _, c := range slices.Backward(charges) {
		if c.window != last.window {
			return
		}
		allowed := big.NewInt(b.Refill)
		allowed.Mul(allowed, big.NewInt(int64(last.at-c.at))).Quo(allowed, big.NewInt(max(int64(b.Period), 1)))
		if sum += c.tokens; allowed.Add(allowed, big.NewInt(b.Capacity)).Cmp(big.NewInt(sum)) < 0 {
			t.Fatalf("a bucket gave out too much: %s gave %d in %s, and allows %s", b.Name, sum, last.at.Sub(c.at), allowed)
		}
	}
}
