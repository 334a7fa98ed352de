package proxy

import (
	"cmp"
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/fairlimit"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// policyInterval is how often the proxy reloads a pool's policy.
	policyInterval = time.Second
	// These are the defaults of a policy.
	defaultMaxPause         = 15 * time.Minute
	defaultWaitingPerTenant = 1000
)

// pool is what the proxy needs of a pool's policy. A change replaces it.
type pool struct {
	revision int64
	lanes    []*admitv1.Lane
	// limits maps each category to its limits. The key "" is for work without a category.
	limits  map[string]*limits
	pacers  pacers
	buckets []*admitv1.Bucket
	users   map[string]*bucketUsers
	// maxPause limits how long a provider's refusal holds back other calls.
	maxPause time.Duration
	// maxActive is 0 for no limit.
	maxActive int
	// ledger is nil if the pool has none.
	ledger *admitv1.UsageLedger
	shadow bool
}

func newPool(resp *admitv1.GetPoolResponse, old pacers) *pool {
	buckets := resp.GetPool().GetBuckets()
	p := &pool{revision: resp.GetRevision(), buckets: buckets, users: map[string]*bucketUsers{}}
	for _, b := range buckets {
		p.users[b.GetName()] = new(bucketUsers)
	}
	p.shadow = resp.GetPool().GetEnforcement() == admitv1.Pool_SHADOW
	if !p.shadow {
		p.pacers, p.maxPause = newPacers(buckets, old), cmp.Or(resp.GetPool().GetMaxPause().AsDuration(), defaultMaxPause)
		p.maxActive = int(resp.GetPool().GetMaxActive())
	}
	p.ledger = resp.GetPool().GetUsage()
	p.limits = map[string]*limits{"": p.limitsOf(buckets, "")}
	p.lanes = resp.GetPool().GetLanes()
	p.limits[""].lane = max(len(p.lanes)-1, 0)
	for category, lane := range resp.GetPool().GetCategories() {
		p.limits[category] = p.limitsOf(buckets, category)
		p.limits[category].lane = max(p.rankOf(lane), 0)
	}
	return p
}

// rankOf returns 0 for the highest lane, and -1 for an unknown one.
func (p *pool) rankOf(lane string) int {
	return slices.IndexFunc(p.lanes, func(l *admitv1.Lane) bool { return l.GetName() == lane })
}

// maxCategoryBytes is the API's limit on a category.
const maxCategoryBytes = 128

// categoryOf returns the category named after a model, in any of its spellings. Failing that, it drops dash-separated
// suffixes, so gpt-4o-mini can use gpt-4o; the longest match wins. A fine-tuned model falls back to its base model. It
// returns "" if nothing matches.
func (p *pool) categoryOf(model string) string {
	if p.limits[model] != nil {
		return model
	} else if len(p.limits) == 1 { // it has no categories
		return ""
	}
	names := append(provider.Spellings(model), provider.BaseModel(model))
	if i := slices.IndexFunc(names, func(name string) bool { return p.limits[name] != nil }); i >= 0 {
		return names[i]
	}
	for _, name := range names {
		name = name[:min(len(name), maxCategoryBytes)]
		for p.limits[name] == nil {
			name = name[:max(strings.LastIndexByte(name, '-'), 0)]
		}
		if name != "" {
			return name
		}
	}
	return ""
}

var versionSuffix = regexp.MustCompile(`^(-\d+)*(-latest)?$`)

// isVersionOf reports whether model is the category's model, or a dated or numbered version of it. It is false for
// another model of the family, such as gpt-4o-mini for gpt-4o.
func isVersionOf(model, category string) bool {
	return category != "" && (model == category || slices.ContainsFunc(provider.Spellings(provider.BaseModel(model)), func(name string) bool {
		suffix, found := strings.CutPrefix(name, category)
		return found && versionSuffix.MatchString(suffix)
	}))
}

// unknownPool stands in for a policy that could not be read.
var unknownPool = newPool(nil, nil)

// poolWatcher keeps a pool's policy current.
type poolWatcher struct {
	client  *client.Client
	name    string
	timeout time.Duration
	log     *slog.Logger
	lines   lines
	// queued counts the personal calls (see call.personal) that are queued in the cluster, against
	// limits.waiting_per_tenant.
	queued *fairlimit.Limit
	// stop ends the periodic refresh.
	stop func()

	routes atomic.Pointer[[]*route]
	last   atomic.Pointer[pool]
	// secret is the key for the tags of stored objects (see owner.go). It is empty until the cluster has sent one.
	secret atomic.Pointer[[]byte]
	// failure is why the last read failed, or nil.
	failure atomic.Pointer[error]
	reading sync.Mutex
	waiters waiters
}

func newPoolWatcher(c *client.Client, name string, timeout time.Duration, log *slog.Logger) *poolWatcher {
	w := &poolWatcher{client: c, name: name, timeout: timeout, log: log, lines: lines{open: map[lineID]*line{}}}
	w.queued = fairlimit.NewPerTenant(defaultWaitingPerTenant)
	w.routes.Store(new([]*route))
	w.secret.Store(new([]byte))
	return w
}

// checkRoutes returns an error if the policy has a limit that the routes cannot count.
func (w *poolWatcher) checkRoutes(ctx context.Context, routes []*route) error {
	if p := w.last.Load(); p == nil || p.checkCountable(routes) == nil {
		return nil
	}
	w.refresh(ctx) // the policy may have changed together with the routes
	return w.last.Load().checkCountable(routes)
}

// setRoutes stores the pool's routes, and warns of any that do not fit the policy. With reread it first reloads the
// policy, which may have changed together with them.
func (w *poolWatcher) setRoutes(ctx context.Context, routes []*route, reread bool) {
	w.routes.Store(&routes)
	known := w.last.Load()
	if reread {
		w.refresh(ctx)
	}
	if known != nil && known == w.last.Load() { // refresh checks a new policy itself
		w.warnOfMismatch()
	}
}

// refresh reads the policy, and logs a failure once.
func (w *poolWatcher) refresh(ctx context.Context) {
	w.reading.Lock()
	defer w.reading.Unlock()
	timed, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	resp, err := w.client.Policy().GetPool(timed, &admitv1.GetPoolRequest{Pool: w.name, WithSecret: true})
	switch {
	case ctx.Err() != nil:
	case err != nil:
		if w.failure.Swap(&err) == nil {
			w.log.Warn("reading the pool's policy failed", "pool", w.name, "error", err)
		}
	default:
		w.secret.Store(new(resp.GetSecret()))
		last := w.last.Load()
		changed := last == nil || last.revision != resp.GetRevision()
		if changed || w.failure.Load() != nil {
			old := cmp.Or(last, unknownPool).pacers
			next := newPool(resp, old)
			w.queued.Resize(int(cmp.Or(resp.GetPool().GetLimits().GetWaitingPerTenant(), defaultWaitingPerTenant)))
			w.last.Store(next)
			old.retire(next.pacers)
		}
		if changed {
			w.warnOfMismatch()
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

// embeddedWorker marks the permits of a proxy with an embedded node.
const embeddedWorker = "embedded-proxy"

// revokeLeftovers revokes the permits that a proxy with an embedded node still held when it crashed.
func (w *poolWatcher) revokeLeftovers(ctx context.Context) {
	req := &admitv1.RevokePermitsRequest{Pool: w.name, Target: &admitv1.RevokePermitsRequest_WorkerId{WorkerId: embeddedWorker}}
	for more := true; more; {
		resp, err := w.client.Policy().RevokePermits(ctx, req)
		if err != nil {
			w.log.Warn("the permits of the last run stay until they expire", "pool", w.name, "error", err)
		} else if resp.GetRevoked() > 0 {
			w.log.Info("revoked the permits of the last run", "pool", w.name, "permits", resp.GetRevoked())
		}
		more = resp.GetMore()
	}
}
