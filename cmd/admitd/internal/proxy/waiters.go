package proxy

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxDryRuns limits the dry runs in one call to waiters.survey, which samples the queued calls at random.
const maxDryRuns = 16

// waiters tracks this proxy's calls that are queued in a pool, and which limits block them.
type waiters struct {
	// works is the set of the queued calls' *client.Work.
	works sync.Map

	mu         sync.Mutex
	surveyedAt time.Time
	shortages  []shortage
}

// shortage is a limit that blocks a waiter.
type shortage struct {
	waiter *client.Work
	limit  *admitv1.Limit
}

// add registers a queued call. remove is idempotent.
func (ws *waiters) add(w *client.Work) (remove func()) {
	ws.works.Store(w, nil)
	return func() { ws.works.Delete(w) }
}

// survey returns the limits that block a sample of the queued calls. It uses dry runs, since the cluster gives no
// reason while a request is queued, and caches the result for healthInterval.
func (ws *waiters) survey(ctx context.Context, cluster *client.Client) []shortage {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if time.Since(ws.surveyedAt) < healthInterval {
		return ws.shortages
	}
	kinds := map[[2]string]*client.Work{} // one call per tenant and category, so no backlog hides the rest
	for key := range ws.works.Range {
		w := key.(*client.Work)
		kinds[[2]string{w.Tenant, w.Category}] = w
	}
	ws.shortages = nil
	asked := 0
	for _, w := range kinds {
		work := *w
		work.MaxWait, work.Timeout = 0, probeTimeout
		d, _ := cluster.DryRun(ctx, work) // the next survey tries again
		for _, l := range d.Shed.GetBlocking() {
			ws.shortages = append(ws.shortages, shortage{w, l})
		}
		asked++
		if asked == maxDryRuns {
			break
		}
	}
	ws.surveyedAt = time.Now()
	return ws.shortages
}

// easedBy reports whether a running call holds the slot or the concurrent tokens that the waiter lacks.
func (s shortage) easedBy(holder *client.Work, buckets []*admitv1.Bucket) bool {
	l := s.limit
	shared := l.GetScope() == admitv1.Limit_SCOPE_POOL || l.GetScope() == admitv1.Limit_SCOPE_KEY_ALL_TENANTS || holder.Tenant == s.waiter.Tenant
	switch l.GetName() {
	case "leave_slots", "preferred_active":
		return true
	case "max_active", "lane_max_active":
		return shared
	}
	return shared && l.GetUsed()+l.GetAsked()+l.GetReserve() > l.GetCapacity() && slices.ContainsFunc(buckets, func(b *admitv1.Bucket) bool {
		return b.GetName() == l.GetName() && b.GetConcurrent() && holder.Keys.Map()[b.GetKey()] == s.waiter.Keys.Map()[b.GetKey()] &&
			(!hasCategories(b) || slices.Contains(b.GetCategories(), holder.Category))
	})
}
