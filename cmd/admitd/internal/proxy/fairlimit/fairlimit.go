// Package fairlimit bounds something that a proxy's tenants and their callers share, such as memory.
package fairlimit

import "sync"

// Limit lets a tenant take more only if it would then hold at most as much as is unused now. So in small amounts a
// single tenant gets half of the limit, and k busy tenants leave 1/(k+1) of it for the next. In the same way, one
// of a tenant's callers (an API key or a user) with several requests is limited to what its tenant can still take.
type Limit struct {
	// perTenant means that each tenant has all of size to itself.
	perTenant bool

	mu         sync.Mutex
	size, used int
	held       map[holder]int
}

// holder is a tenant's caller. An empty caller stands for the tenant's total.
type holder struct{ tenant, caller string }

// New returns a limit of n.
func New(n int) *Limit { return &Limit{size: n, held: map[holder]int{}} }

// NewPerTenant returns a limit of n for each tenant, which only its callers share.
func NewPerTenant(n int) *Limit { return &Limit{perTenant: true, size: n, held: map[holder]int{}} }

// Resize changes the limit. Existing claims are kept.
func (l *Limit) Resize(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.size = n
}

// Take adds n to what the tenant holds, and reports whether the limit allowed it.
func (l *Limit) Take(tenant string, n int) bool { return l.take(holder{tenant: tenant}, 0, n) }

// Return undoes Take.
func (l *Limit) Return(tenant string, n int) { l.release(holder{tenant: tenant}, n) }

// take adds n for a request that already holds `has`, and reports whether the limit allowed it. A caller's only request
// is subject to just its tenant's limit, so that a large request can still pass.
func (l *Limit) take(h holder, has, n int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := l.size - l.held[holder{tenant: h.tenant}]
	forCallers := room
	if !l.perTenant {
		room -= l.used
		forCallers = (room + 1) / 2 // each unit taken lowers room by 2: held and used both grow
	}
	if own := l.held[h]; n > room || (h.caller != "" && own > has && own+n > forCallers) {
		return false
	}
	l.add(h, n)
	return true
}

func (l *Limit) release(h holder, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(h, -n)
}

func (l *Limit) add(h holder, n int) {
	l.held[h] += n
	if l.held[h] == 0 {
		delete(l.held, h)
	}
	if h.caller != "" {
		l.add(holder{tenant: h.tenant}, n)
	} else {
		l.used += n
	}
}

// Claim is what one request holds of a Limit.
type Claim struct {
	limit  *Limit
	holder holder
	n      int
}

// Claim returns an empty claim. Without a caller, only the tenant is limited.
func (l *Limit) Claim(tenant, caller string) Claim {
	return Claim{limit: l, holder: holder{tenant, caller}}
}

// Grow adds n to the claim, and reports whether the limit allowed it.
func (c *Claim) Grow(n int) bool {
	if !c.limit.take(c.holder, c.n, n) {
		return false
	}
	c.n += n
	return true
}

// Release releases the whole claim. It is idempotent.
func (c *Claim) Release() {
	if c.n > 0 {
		c.limit.release(c.holder, c.n)
		c.n = 0
	}
}
