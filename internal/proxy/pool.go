package proxy

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// policyInterval is how soon the proxy follows a change of policy.
const policyInterval = time.Second

// pool is what the proxy needs of a pool's policy. It is immutable.
type pool struct {
	revision int64
	// limits are by category, with "" for work that has none.
	limits map[string]*limits
	pacers pacers
}

// limits describes the buckets that one category takes from.
type limits struct {
	// capacity has the meters in use, each with its smallest POOL capacity, or 0.
	capacity map[string]int64
	// observed maps a limit that providers report to the buckets that stand for it.
	observed map[string][]string
	// own is a POOL bucket of this category, which a 429 pauses instead of all. It may be empty.
	own     string
	sliding bool
	pacers  []*pacer
	// shared says that it has buckets, and that the proxy may lease tokens of them all.
	shared bool
}

func newPool(resp *admitv1.GetPoolResponse, old pacers) *pool {
	buckets := resp.GetPool().GetBuckets()
	p := &pool{revision: resp.GetRevision()}
	if resp.GetPool().GetEnforcement() != admitv1.Pool_SHADOW {
		p.pacers = newPacers(buckets, old)
	}
	p.limits = map[string]*limits{"": p.limitsOf(buckets, "")}
	for category := range resp.GetPool().GetCategories() {
		p.limits[category] = p.limitsOf(buckets, category)
	}
	return p
}

func (p *pool) limitsOf(buckets []*admitv1.Bucket, category string) *limits {
	l := &limits{capacity: map[string]int64{}, observed: map[string][]string{}}
	shared := map[string][]string{}
	var leasable, others int
	var ownIsCap bool
	for _, b := range buckets {
		own := slices.Contains(b.GetCategories(), category)
		if !own && len(b.GetCategories()) > 0 {
			continue
		}
		if b.GetShare() != nil {
			leasable++
		} else if b.GetScope() != admitv1.Bucket_KEY { // the proxy sends no keys
			others++
		}
		l.sliding = l.sliding || b.GetSliding()
		if pacer := p.pacers[b.GetName()]; pacer != nil {
			l.pacers = append(l.pacers, pacer)
		}
		meter, smallest := b.GetMeter(), l.capacity[b.GetMeter()]
		if b.GetScope() == admitv1.Bucket_POOL && (smallest == 0 || b.GetCapacity() < smallest) {
			smallest = b.GetCapacity()
		}
		if meter != "" {
			l.capacity[meter] = smallest
		}
		if b.GetScope() != admitv1.Bucket_POOL {
			continue
		}
		if own && (l.own == "" || ownIsCap && !b.GetConcurrent()) { // a rate must not refill during the pause
			l.own, ownIsCap = b.GetName(), b.GetConcurrent()
		}
		if b.GetCharge() == admitv1.Bucket_PERMIT {
			meter = provider.Requests
		}
		if !perMinute(b) {
			continue
		}
		if own {
			l.observed[meter] = append(l.observed[meter], b.GetName())
		} else {
			shared[meter] = append(shared[meter], b.GetName())
		}
	}
	l.shared = leasable > 0 && others == 0
	// A provider's headers describe the model's limit, if there is one.
	for meter, names := range shared {
		if l.observed[meter] == nil {
			l.observed[meter] = names
		}
	}
	return l
}

// perMinute excludes daily limits and budgets, which the providers' headers do not describe.
func perMinute(b *admitv1.Bucket) bool {
	return b.GetWindow() == admitv1.Bucket_MINUTE || b.GetPeriod() != nil && b.GetPeriod().AsDuration() < time.Hour
}

// categoryOf returns the category with a model's name, or the longest that is a prefix of it up
// to a dash, as for a dated version, or else the one for all other models.
func (p *pool) categoryOf(model string) string {
	if model == "" {
		return ""
	}
	model = model[:min(len(model), maxTenantBytes)]
	for p.limits[model] == nil {
		model = model[:max(strings.LastIndexByte(model, '-'), 0)]
	}
	if model == "" && p.limits[provider.OtherModels] != nil {
		return provider.OtherModels
	}
	return model
}

// hasMeter reports whether a bucket of any category has the meter.
func (p *pool) hasMeter(meter string) bool {
	for _, l := range p.limits {
		if _, has := l.capacity[meter]; has {
			return true
		}
	}
	return false
}

// unknownPool stands in for a policy that could not be read.
var unknownPool = newPool(nil, nil)

// poolWatcher keeps a pool's policy current.
type poolWatcher struct {
	client  *client.Client
	name    string
	timeout time.Duration
	log     *slog.Logger

	last atomic.Pointer[pool]
	// failure is why the last read failed, or nil.
	failure atomic.Pointer[error]
	reading sync.Mutex
}

// watch refreshes the policy until ctx ends.
func (w *poolWatcher) watch(ctx context.Context) {
	ticker := time.NewTicker(policyInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			w.refresh(ctx)
		}
	}
}

// refresh reads the policy, and logs a failure once.
func (w *poolWatcher) refresh(ctx context.Context) {
	w.reading.Lock()
	defer w.reading.Unlock()
	timed, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	resp, err := w.client.Policy().GetPool(timed, &admitv1.GetPoolRequest{Pool: w.name})
	switch {
	case ctx.Err() != nil:
	case err != nil:
		if w.failure.Swap(&err) == nil {
			w.log.Warn("reading the pool's policy failed", "pool", w.name, "error", err)
		}
	default:
		if last := w.last.Load(); last == nil || last.revision != resp.GetRevision() || w.failure.Load() != nil {
			old := cmp.Or(last, unknownPool).pacers
			next := newPool(resp, old)
			w.last.Store(next)
			old.retire(next.pacers)
		}
		w.failure.Store(nil)
	}
}

// err returns why the last read failed, or nil.
func (w *poolWatcher) err() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}
