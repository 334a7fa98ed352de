package server

import (
	"context"
	"sync"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
)

const (
	// The limits on one node's open WatchEvents calls. The second keeps a tenant-scoped
	// caller from taking all places.
	maxWatchers          = 1000
	maxWatchersPerTenant = 250
	// wakeInterval bounds how often watchers are woken, however fast the log grows.
	wakeInterval = 5 * time.Millisecond
)

// eventHub wakes the watchers of a pool when its stream changes. One goroutine follows
// the log for all of them, and only while there are any.
type eventHub struct {
	replica Replica
	joined  chan struct{}
	running sync.WaitGroup

	mu       sync.Mutex
	watchers int
	byTenant map[string]int
	feeds    map[string]*eventFeed
}

// eventFeed is a pool that is being watched.
type eventFeed struct {
	watchers int
	changed  chan struct{}
	// seen is nil before the hub's first look, and zero if the pool has no stream.
	seen *admission.StreamRange
}

func newEventHub(replica Replica) *eventHub {
	return &eventHub{replica: replica, joined: make(chan struct{}, 1), byTenant: map[string]int{}, feeds: map[string]*eventFeed{}}
}

// start follows the log until ctx ends; close waits for that.
func (h *eventHub) start(ctx context.Context) { h.running.Go(func() { h.run(ctx) }) }

func (h *eventHub) close() { h.running.Wait() }

func (h *eventHub) run(ctx context.Context) {
	for ctx.Err() == nil {
		index, watched := h.wake()
		if !watched {
			select {
			case <-h.joined:
			case <-ctx.Done():
			}
			continue
		}
		rest := time.After(wakeInterval)
		if err := h.replica.Reach(ctx, raftstore.ReadPoint{Index: index + 1}); err != nil {
			rest = time.After(retryElsewhere) // watchers notice a lasting fault at their heartbeat
		}
		select {
		case <-rest:
		case <-ctx.Done():
		}
	}
}

// wake signals the feeds that have changed, and returns the log index that it looked at.
func (h *eventHub) wake() (index uint64, watched bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.feeds) == 0 {
		return 0, false
	}
	var changed []*eventFeed
	h.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		index = st.Index()
		for pool, feed := range h.feeds {
			// Each watcher reads the error for itself.
			if now, _ := st.EventRange(pool); feed.seen == nil || *feed.seen != now {
				feed.seen, changed = new(now), append(changed, feed)
			}
		}
	})
	for _, feed := range changed {
		close(feed.changed)
		feed.changed = make(chan struct{})
	}
	return index, true
}

// join takes a watcher's place, or fails if there is none. The caller calls leave.
func (h *eventHub) join(f convert.EventFilter) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.watchers >= maxWatchers || f.Tenant != "" && h.byTenant[f.Tenant] >= maxWatchersPerTenant {
		return &raftstore.OverloadedError{Queue: "watchers", RetryAfter: retryLater}
	}
	if h.feeds[f.Pool] == nil {
		h.feeds[f.Pool] = &eventFeed{changed: make(chan struct{})}
	}
	h.feeds[f.Pool].watchers++
	h.byTenant[f.Tenant]++
	h.watchers++
	select {
	case h.joined <- struct{}{}:
	default:
	}
	return nil
}

func (h *eventHub) leave(f convert.EventFilter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watchers--
	if h.byTenant[f.Tenant]--; h.byTenant[f.Tenant] == 0 {
		delete(h.byTenant, f.Tenant)
	}
	if h.feeds[f.Pool].watchers--; h.feeds[f.Pool].watchers == 0 {
		delete(h.feeds, f.Pool)
	}
}

// changed returns a channel that is closed when the stream of a joined pool next changes.
func (h *eventHub) changed(pool string) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.feeds[pool].changed
}
