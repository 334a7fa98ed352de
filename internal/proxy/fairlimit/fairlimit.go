// Package fairlimit bounds something that all of a proxy's tenants share, such as memory.
package fairlimit

import "sync"

// Limit lets a tenant hold at most as much as is left. So one alone gets half, and k busy tenants leave a (k+1)th for
// the next.
type Limit struct {
	mu   sync.Mutex
	left int
	held map[string]int
}

// New returns a limit of n.
func New(n int) *Limit { return &Limit{left: n, held: map[string]int{}} }

// Take reports whether the tenant got n more.
func (l *Limit) Take(tenant string, n int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held[tenant]+n > l.left {
		return false
	}
	l.add(tenant, n)
	return true
}

// Return undoes Take.
func (l *Limit) Return(tenant string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(tenant, -n)
}

func (l *Limit) add(tenant string, n int) {
	l.left -= n
	if l.held[tenant] += n; l.held[tenant] == 0 {
		delete(l.held, tenant)
	}
}

// Claim is what one request holds of a Limit.
type Claim struct {
	limit  *Limit
	tenant string
	n      int
}

// Claim returns an empty claim.
func (l *Limit) Claim(tenant string) Claim { return Claim{limit: l, tenant: tenant} }

// Grow reports whether the claim got n more.
func (c *Claim) Grow(n int) bool {
	if !c.limit.Take(c.tenant, n) {
		return false
	}
	c.n += n
	return true
}

// Release returns all of the claim. It may be called again.
func (c *Claim) Release() {
	if c.n > 0 {
		c.limit.Return(c.tenant, c.n)
		c.n = 0
	}
}
