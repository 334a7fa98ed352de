package proxy

import (
	"context"
	"slices"
	"sync"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

const (
	// A call is remembered for between one and two times recentCalls further calls.
	recentCalls = 100
	// minWindow is two, so that one long call does not hold up the tenant's next.
	minWindow = 2
	// maxInputHistories limits a pool's histories, beyond those that have only open calls.
	maxInputHistories = 1 << 16
)

// unseenInputs predicts the input that a request does not show, such as a stored thread, search results or a linked
// image. Providers keep adding such inputs, so it goes only by what the tenant's calls to the model were charged.
//
// A budget reserves the largest recent unseen input with each call. A wrong prediction costs once for each call that
// relies on it, so a window limits those calls, as in TCP's slow start. Each call that ends doubles it, up to twice the
// calls that are open. A call beyond the window reserves the model's input limit, or waits for room.
//
// For example, a tenant that has sent one call at a time starts 24. Two rely on the prediction, and the first to end
// corrects it for the others. Whatever is forgotten, by eviction or a restart, starts from minWindow again.
type unseenInputs struct {
	mu        sync.Mutex
	histories map[historyID]*inputHistory
}

// historyID separates calls that must not wait for each other: urgent from bulk, and those that may take hours.
type historyID struct {
	tenant, model, category string
	background              bool
}

type inputHistory struct {
	id historyID
	// inWindow counts those of the open calls that rely on the prediction.
	open, inWindow, ended int64
	// waiting is empty while the window has room.
	waiting []*inputClaim
	// current and previous are the maximums of the last two runs of recentCalls calls.
	current, previous struct{ tokens, window int64 }
}

func (h *inputHistory) window() int64 { return max(minWindow, h.current.window, h.previous.window) }

// admitWaiting gives the window's room to the calls that have waited longest.
func (h *inputHistory) admitWaiting() {
	for ; len(h.waiting) > 0 && h.inWindow < h.window(); h.waiting = h.waiting[1:] {
		h.inWindow++
		h.waiting[0].inWindow = true
		close(h.waiting[0].admitted)
	}
}

// inputClaim is an open call, from its first request for a permit until it ends.
type inputClaim struct {
	owner    *unseenInputs
	history  *inputHistory
	inWindow bool
	admitted chan struct{}
}

// claim opens a call, in the window if that has room.
func (u *unseenInputs) claim(id historyID) *inputClaim {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.histories == nil {
		u.histories = map[historyID]*inputHistory{}
	}
	h := u.histories[id]
	if h == nil {
		h = &inputHistory{id: id}
		u.histories[id] = h
	}
	c := &inputClaim{owner: u, history: h, inWindow: h.inWindow < h.window()}
	h.open++
	if c.inWindow {
		h.inWindow++
	}
	return c
}

// awaitWindow waits until the call is in the window, or ctx ends.
func (c *inputClaim) awaitWindow(ctx context.Context) {
	h := c.history
	c.owner.mu.Lock()
	c.admitted = make(chan struct{})
	h.waiting = append(h.waiting, c)
	h.admitWaiting()
	c.owner.mu.Unlock()
	select {
	case <-c.admitted:
	case <-ctx.Done():
		c.owner.mu.Lock()
		defer c.owner.mu.Unlock()
		h.waiting = slices.DeleteFunc(h.waiting, func(other *inputClaim) bool { return other == c })
	}
}

// predict returns the input to reserve. It is zero for a nil claim.
func (c *inputClaim) predict() provider.Unseen {
	if c == nil {
		return provider.Unseen{}
	}
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	return provider.Unseen{Tokens: max(c.history.current.tokens, c.history.previous.tokens), Unbounded: !c.inWindow}
}

// record notes the unseen input that the call was charged.
func (c *inputClaim) record(tokens int64) {
	u, h := c.owner, c.history
	u.mu.Lock()
	defer u.mu.Unlock()
	if h.ended == 0 && len(u.histories) > maxInputHistories { // only here, so that a refused call evicts nothing
		for random := range u.histories {
			delete(u.histories, random)
			break
		}
	}
	window := 2 * min(h.window(), h.open)
	if h.ended%recentCalls == 0 {
		h.previous, h.current.tokens, h.current.window = h.current, 0, 0
	}
	h.ended++
	h.current.tokens, h.current.window = max(h.current.tokens, tokens), max(h.current.window, window)
	h.admitWaiting()
}

// release ends the call. It does nothing for a nil claim.
func (c *inputClaim) release() {
	if c == nil {
		return
	}
	u, h := c.owner, c.history
	u.mu.Lock()
	defer u.mu.Unlock()
	h.open--
	if c.inWindow {
		h.inWindow--
	}
	if h.open == 0 && h.ended == 0 && u.histories[h.id] == h {
		delete(u.histories, h.id)
	}
	h.admitWaiting()
}
