package targets

import "time"

// A provider gives its tokens to the first call that they cover, so a backlog of small calls never leaves enough for a
// large one. A large call whose tenant has fallen behind therefore gets a head start: the other calls of the tenants that
// are being refused wait until it has tried again.

// headStartLead allows that call to get a permit and send its prompt.
const headStartLead = time.Second

// demand is what a call asks of a provider's limit.
type demand struct {
	tenant string
	lane   int
	tokens int64
}

// headStarts shares one limit between the tenants that it refuses.
type headStarts struct {
	// tokens and calls count what the target has accepted.
	tokens, calls int64
	// evenAt has, for each tenant, the value of tokens up to which it has had an equal share.
	evenAt map[string]int64
	last   headStart
}

type headStart struct {
	demand
	// The call was told to wait, and tries again at retryAt.
	wait    time.Duration
	retryAt time.Time
}

func (h *headStarts) end() time.Time { return h.last.retryAt.Add(headStartLead) }

func (h *headStarts) join(tenant string)  { h.evenAt[tenant] = h.tokens }
func (h *headStarts) leave(tenant string) { delete(h.evenAt, tenant) }

// until returns the time before which a call must let another go first.
func (h *headStarts) until(d demand) time.Time {
	if _, refused := h.evenAt[d.tenant]; !refused || d.lane < h.last.lane || d.tenant == h.last.tenant && d.tokens >= h.last.tokens {
		return time.Time{}
	}
	return h.end()
}

func (h *headStarts) accepted(d demand) {
	h.tokens, h.calls = h.tokens+d.tokens, h.calls+1
	if at, refused := h.evenAt[d.tenant]; refused {
		h.evenAt[d.tenant] = min(at+d.tokens*int64(len(h.evenAt)), h.tokens)
	}
}

// offer is for a refused call that will try again.
func (h *headStarts) offer(next headStart, now time.Time) {
	if now.Before(h.end()) {
		// Calls that were not held may have taken some tokens. Halving bounds the time lost to one that never passes.
		if next.demand == h.last.demand && !now.Before(h.last.retryAt) && next.wait <= h.last.wait/2 {
			h.last = next
		}
		return
	}
	// Half of its size is enough, since it would fall behind by about all of that before its next try.
	others, behind := int64(len(h.evenAt)-1), h.tokens-h.evenAt[next.tenant]
	if others > 0 && h.calls > 0 && next.tokens > h.tokens/h.calls && behind >= next.tokens*others/2 {
		h.last, h.evenAt[next.tenant] = next, h.tokens
	}
}
