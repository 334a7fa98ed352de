package proxy

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/internal/proxy/billing"
	"github.com/admitd/admit/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// limits describes the buckets that one category takes from.
type limits struct {
	// lane is the rank of its lane, from 0 for the highest. Work without a category counts as the lowest.
	lane   int
	meters *billing.Meters
	// observed maps a limit that providers report to the buckets that stand for it.
	observed map[string][]*admitv1.Bucket
	// rates are the POOL buckets that Work.RatePercent scales.
	rates []*admitv1.Bucket
	// own is a POOL bucket of this category, which a 429 pauses instead of all. It may be empty.
	own string
	// pausable says that it has a POOL bucket for a 429 to pause.
	pausable bool
	// adaptive says that it has an adaptive bucket, and common is a POOL bucket to pause if it has none of its own.
	adaptive bool
	common   string
	sliding  bool
	pacers   []*pacer
	// slotBuckets names those that limit the pool's calls in flight.
	slotBuckets []string
	// shared says that it has buckets, and that the proxy may lease tokens of all but the KEY buckets.
	shared bool
}

func (p *pool) limitsOf(buckets []*admitv1.Bucket, category string) *limits {
	l := &limits{observed: map[string][]*admitv1.Bucket{}}
	var leasable, others int
	var ownIsCap bool
	var charged []*admitv1.Bucket
	for _, b := range buckets {
		own := slices.Contains(b.GetCategories(), category)
		if !own && len(b.GetCategories()) > 0 {
			continue
		}
		if b.GetShare() != nil {
			leasable++
		} else if b.GetScope() != admitv1.Bucket_KEY {
			others++
		}
		l.sliding, l.adaptive = l.sliding || b.GetSliding(), l.adaptive || b.GetAdaptive() != nil
		if pacer := p.pacers[b.GetName()]; pacer != nil {
			l.pacers = append(l.pacers, pacer)
		}
		if charged = append(charged, b); b.GetScope() != admitv1.Bucket_POOL {
			continue
		}
		if own && (l.own == "" || ownIsCap && !b.GetConcurrent()) { // a rate must not refill during the pause
			l.own, ownIsCap = b.GetName(), b.GetConcurrent()
		}
		if own || !b.GetConcurrent() || b.GetAdaptive() != nil {
			l.pausable, l.common = true, cmp.Or(l.common, b.GetName())
		}
		if countsSlots(b) {
			l.slotBuckets = append(l.slotBuckets, b.GetName())
		}
		l.addObserved(b)
		if b.GetRefill() > 0 || perMinute(b) > 0 {
			l.rates = append(l.rates, b)
		}
	}
	l.meters, l.shared = billing.NewMeters(charged, p.ledger, p.refunds), leasable > 0 && others == 0
	return l
}

// toPause returns the bucket for a THROTTLED release. Without a name that goes to the adaptive ones, whatever their scope.
func (l *limits) toPause() string {
	if l.adaptive {
		return cmp.Or(l.own, l.common)
	}
	return l.own
}

// addObserved prefers the category's own buckets, since a provider's headers describe the model's limit.
func (l *limits) addObserved(b *admitv1.Bucket) {
	meter := b.GetMeter()
	if b.GetCharge() == admitv1.Bucket_PERMIT {
		meter = provider.Requests
	}
	if perMinute(b) == 0 {
		return
	}
	all := append(l.observed[meter], b)
	if slices.ContainsFunc(all, hasCategories) {
		all = slices.DeleteFunc(all, func(b *admitv1.Bucket) bool { return !hasCategories(b) })
	}
	l.observed[meter] = all
}

func hasCategories(b *admitv1.Bucket) bool { return len(b.GetCategories()) > 0 }

// perMinute returns a bucket's rate, or 0 for daily limits and budgets, which the providers' headers do not describe.
func perMinute(b *admitv1.Bucket) float64 {
	period := b.GetPeriod().AsDuration()
	if b.GetWindow() == admitv1.Bucket_MINUTE {
		period = time.Minute
	}
	if period == 0 || period >= time.Hour {
		return 0
	}
	return float64(cmp.Or(b.GetRefill(), b.GetCapacity())) / period.Minutes()
}
