package proxy

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// limits describes the buckets that one category takes from.
type limits struct {
	// lane is the rank of the category's lane, from 0 for the highest. Work without a category counts as the lowest
	// here, although the cluster puts it in the tenant's default lane.
	lane    int
	buckets []*admitv1.Bucket
	meters  *billing.Meters
	// observed maps a meter to the buckets that are updated from the provider's remaining-quota header for it. See
	// exchange.observe.
	observed map[string][]*admitv1.Bucket
	// rates are the POOL buckets that Work.RatePercent scales.
	rates []*admitv1.Bucket
	// own names a POOL bucket that lists this category, or is empty. If a 429 causes a pause, it pauses that bucket
	// instead of all.
	own string
	// pausable means that the category has a POOL bucket for a 429 to pause.
	pausable bool
	// adaptive means that the category has an adaptive bucket. common names the POOL bucket to pause if own is empty.
	adaptive bool
	common   string
	sliding  bool
	pacers   []*pacer
	// slotBuckets names the buckets that limit the pool's calls in flight.
	slotBuckets []string
	// shared means that leased tokens can be used: at least one bucket has `share`, and so do all others except KEY
	// buckets.
	shared bool
}

func (p *pool) limitsOf(buckets []*admitv1.Bucket, category string) *limits {
	l := &limits{observed: map[string][]*admitv1.Bucket{}}
	var leasable, others int
	var ownIsCap bool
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
		l.buckets = append(l.buckets, b)
		if b.GetScope() != admitv1.Bucket_POOL {
			continue
		}
		if own && (l.own == "" || (ownIsCap && !b.GetConcurrent())) { // prefer a rate bucket, so it stops refilling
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
	l.meters, l.shared = billing.NewMeters(l.buckets, p.ledger), leasable > 0 && others == 0
	return l
}

// toPause returns the bucket to name in a THROTTLED release, or "". With adaptive buckets it names one if it can,
// because a release without a name goes to the adaptive buckets, whatever their scope.
func (l *limits) toPause() string {
	if l.adaptive {
		return cmp.Or(l.own, l.common)
	}
	return l.own
}

// addObserved adds a rate bucket to l.observed. Buckets specific to a category displace the others, since a provider's
// headers describe the model's limit.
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

// perMinute returns a bucket's rate. It returns 0 unless the bucket has a period or window of less than an hour,
// since the providers' headers do not describe other limits.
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
