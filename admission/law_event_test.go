package admission

import (
	"maps"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/limit"
)

// streams is the law that a watcher who has read every event knows what is paused, which
// lanes yield and which entries were dead-lettered, and that offsets have no gaps [I17].
type streams map[*pool]*watcher

// watcher is the state that a pool's events imply so far.
type watcher struct {
	next     uint64
	underWay map[EventSpec]bool
	graves   map[uint64]bool
	swept    int64
}

func (all streams) see(h *history, e Entry, _ []Result) {
	for _, p := range h.pools.list {
		if !p.events.Exists() {
			continue
		}
		first, next := p.events.Range()
		was := all[p]
		now := &watcher{next: next, underWay: underWay(h.State, p), graves: map[uint64]bool{}, swept: p.swept}
		for _, key := range p.deadLetters.list() {
			now.graves[key.seq] = true
		}
		all[p] = now
		for i, event := range slices.Collect(p.events.Snapshot().Events) {
			want(h, "offset", event.Offset, first+uint64(i))
			want(h, "an event is within max_age", h.t.Sub(event.At) < h.effectivePolicy(p).Events.WithDefaults().MaxAge || changesPolicy(e), true)
		}
		if was == nil {
			continue
		}
		want(h, "offsets never go back", next >= was.next, true)
		if p.events.Enabled() && first <= was.next && !reenabled(e) {
			was.follow(h, e, p, now)
		}
	}
}

func changesPolicy(e Entry) bool { return countOps[ApplyPolicy](e) > 0 }

// reenabled reports whether the log entry may have turned events off and on again.
func reenabled(e Entry) bool { return countOps[ApplyPolicy](e) > 1 }

func countOps[T Op](e Entry) (n int) {
	for _, op := range e.Ops {
		if _, ok := op.(T); ok {
			n++
		}
	}
	return n
}

// underWay returns the start events of the pauses and yields that have not ended.
func underWay(s *State, p *pool) map[EventSpec]bool {
	started := map[EventSpec]bool{}
	note := func(on bool, eventType, tenant, key string) {
		if on && p.events.Enabled() {
			started[EventSpec{Type: eventType, Tenant: tenant, Key: key}] = true
		}
	}
	for _, l := range p.lanes {
		note(l.yielding, EventLaneYielding, "", l.name)
	}
	for b := range p.buckets.View(s.t).All(limit.PoolScope) {
		note(b.Paused(), EventProviderPaused, "", b.Name())
	}
	for _, t := range p.named.Items() {
		for b := range t.buckets(s.t).All(limit.TenantScope) {
			note(b.Paused(), EventProviderPaused, t.id, b.Name())
		}
	}
	return started
}

func (w *watcher) follow(h *history, e Entry, p *pool, now *watcher) {
	starts := map[string]string{EventProviderResumed: EventProviderPaused, EventLaneResumed: EventLaneYielding}
	unmatched := map[EventSpec]int{}
	for _, event := range p.events.Read(w.next, math.MaxInt) {
		h.tally["event "+event.Type]++
		switch spec := event.EventSpec; spec.Type {
		case EventEntryDead:
			unmatched[spec]++
		case EventProviderPaused, EventLaneYielding:
			want(h, spec.Type+" repeats for "+spec.Key, w.underWay[spec], false)
			w.underWay[spec] = true
		case EventProviderResumed, EventLaneResumed:
			spec.Type = starts[spec.Type]
			want(h, event.Type+" follows a start for "+spec.Key, w.underWay[spec], true)
			delete(w.underWay, spec)
		}
	}
	if !maps.Equal(w.underWay, now.underWay) {
		h.Errorf("events say that %v are under way, but %v are", w.underWay, now.underWay)
	}
	for _, key := range p.deadLetters.list() {
		if !w.graves[key.seq] {
			unmatched[EventSpec{Type: EventEntryDead, Tenant: key.flow().tenant.id, Key: key.key}]--
		}
	}
	// These can remove a dead letter in the log entry that made it.
	removals := countOps[*Schedule](e) + countOps[Unschedule](e) + countOps[*Redrive](e) + countOps[*PurgeDead](e) + int(now.swept-w.swept)
	for spec, n := range unmatched {
		if n < 0 || n > 0 && removals == 0 {
			h.Errorf("%+v: events minus new dead letters is %d", spec, n)
		}
	}
}

// A stream must not make an idle leader propose ticks without end.
func TestIdleStreamsStopTicking(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		for range 3 {
			h.apply(h.later(0))
		}
		for _, p := range h.pools.list {
			if at := h.streamDeadline(p); at <= h.t {
				t.Fatalf("pool %s still wants a tick at %d, now is %d", p.name, at, h.t)
			}
		}
	})
}
