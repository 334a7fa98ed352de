package proxy

import (
	"cmp"
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"
)

// target is a Target in service.
type target struct {
	Target
	index     int
	url       *url.URL
	transport *http.Transport
	// refusals hold calls back. failures only make them prefer another target.
	refusals, failures *backoffs
	streamOptions      streamOptions

	// The balancer's lock guards the rest.
	running int
	// turn orders targets by when they were last picked.
	turn uint64
	// down is zero unless the last connection could not be made.
	down backoff
}

// resolve returns the target's URL for a request, given what route.strip has left of it. The query stays as it is.
func (t *target) resolve(in, rest *url.URL) *url.URL {
	out := &url.URL{Path: rest.Path, RawPath: rest.RawPath, RawQuery: in.RawQuery, ForceQuery: in.ForceQuery}
	(&httputil.ProxyRequest{Out: &http.Request{URL: out}}).SetURL(t.url)
	if rest.Path == "" || in.Path == "/" { // the target may be one endpoint
		out.Path, out.RawPath = t.url.Path, t.url.RawPath
	}
	return out
}

// balancer spreads a route's calls over its targets, and knows which are down.
type balancer struct {
	all   []*target
	mu    sync.Mutex
	turns uint64
}

func newBalancer(r *Route) (*balancer, error) {
	b := new(balancer)
	for i, t := range r.AllTargets() {
		u, err := url.Parse(t.URL)
		if err != nil {
			return nil, errors.New("target: is not a URL")
		}
		b.all = append(b.all, &target{
			Target: t, index: i, url: u, transport: newTransport(u, r.TargetTimeout), refusals: newBackoffs(), failures: newBackoffs(),
		})
	}
	return b, nil
}

// standing is how suitable a target is for one call, the best first.
type standing int

const (
	usable standing = iota
	lastResort
	unusable
)

// pick returns the best target that is not down, or nil: by standing, then priority, then the fewest calls in flight.
// The caller must call done.
func (b *balancer) pick(now time.Time, standingOf func(*target) standing) (best *target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var bestStanding standing
	for _, t := range b.all {
		s := standingOf(t)
		if s == unusable || now.Before(t.down.until) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(s, bestStanding), t.Priority-best.Priority, t.running-best.running, cmp.Compare(t.turn, best.turn)) < 0 {
			best, bestStanding = t, s
		}
	}
	if best == nil {
		return nil
	}
	b.turns++
	best.running, best.turn = best.running+1, b.turns
	if best.down.step > 0 { // this call is the probe
		best.down.extend(now, 0, longestBackoff)
	}
	return best
}

func (b *balancer) done(t *target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t.running--
}

// setDown records whether a connection could not be made, and reports whether that is news.
func (b *balancer) setDown(t *target, down bool) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if changed = down != (t.down.step > 0); down {
		t.down.extend(time.Now(), 0, longestBackoff)
	} else {
		t.down = backoff{}
	}
	return changed
}

// status returns a target's calls in flight, and whether it was reached last time.
func (b *balancer) status(t *target) (running int, up bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return t.running, t.down.step == 0
}

// freeAt returns the first time at which some target is neither down nor held.
func (b *balancer) freeAt(heldUntil func(*target) time.Time) (first time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, t := range b.all {
		if at := latest(t.down.until, heldUntil(t)); i == 0 || at.Before(first) {
			first = at
		}
	}
	return first
}

// downFor returns the time until the next probe. It is positive only if every target is down.
func (b *balancer) downFor() time.Duration {
	return time.Until(b.freeAt(func(*target) time.Time { return time.Time{} }))
}
