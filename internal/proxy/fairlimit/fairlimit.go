// Package fairlimit bounds something that a proxy's tenants and their callers share, such as memory.
package fairlimit

import "sync"

// Limit lets a tenant hold at most as much as is left. So one alone gets half, and k busy tenants leave a (k+1)th for
// the next. In the same way, a caller holds at most as much as its tenant can still take.
type Limit struct {
	// perTenant means that each tenant has all of size to itself.
	perTenant bool

	mu         sync.Mutex
	size, used int
	held       map[holder]int
}

// holder has no caller for the sum of a tenant.
type holder struct{ tenant, caller string }

// New returns a limit of n.
func New(n int) *Limit { return &Limit{size: n, held: map[holder]int{}} }

// NewPerTenant returns a limit of n for each tenant, which only its callers share.
func NewPerTenant(n int) *Limit { return &Limit{perTenant: true, size: n, held: map[holder]int{}} }

// Resize changes the limit. What is held stays.
func (l *Limit) Resize(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.size = n
}

// Take reports whether the tenant got n more.
func (l *Limit) Take(tenant string, n int) bool { return l.take(holder{tenant: tenant}, 0, n) }

// Return undoes Take.
func (l *Limit) Return(tenant string, n int) { l.release(holder{tenant: tenant}, n) }

// take is for a request that already has some. A caller's only request is limited as its tenant is, so that any size can pass.
func (l *Limit) take(h holder, has, n int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := l.size - l.held[holder{tenant: h.tenant}]
	forCallers := room
	if !l.perTenant {
		room -= l.used
		forCallers = (room + 1) / 2 // what a tenant takes also lowers what is left
	}
	if own := l.held[h]; n > room || h.caller != "" && own > has && own+n > forCallers {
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
	if l.held[h] += n; l.held[h] == 0 {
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

// Grow reports whether the claim got n more.
func (c *Claim) Grow(n int) bool {
	if !c.limit.take(c.holder, c.n, n) {
		return false
	}
	c.n += n
	return true
}

// Release returns all of the claim. It may be called again.
func (c *Claim) Release() {
	if c.n > 0 {
		c.limit.release(c.holder, c.n)
		c.n = 0
	}
}
