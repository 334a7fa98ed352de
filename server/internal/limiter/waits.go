package limiter

import (
	"sync"

	"github.com/admitd/admit/admission"
)

// Waits limits the memory of the calls that stay open on this node: long polls, waiting Acquires, sessions,
// watches and large requests. They are not in the log, so the engine's account does not include them.
//
// A follower limits its forwarded calls in the same way, by number and by size.
//
// Any caller may fill it. It then accepts a tenth more from tenants that hold less than an equal share, where a tenant's
// only call may overshoot, or a large one would never fit. Beyond that lies another tenth for credentials that hold less
// than an equal share. So a tenant cannot lock out those that share its credential, and a credential that invents tenant
// names cannot lock out other credentials. A nil Waits accepts everything.
type Waits struct {
	limit, largest int64

	mu                   sync.Mutex
	credentials, tenants admission.Occupancy
}

// Wait is one call's entry in Waits. The zero Wait holds nothing.
type Wait struct {
	// tenant begins with the credential, so that one credential cannot charge another's tenants.
	credential, tenant string
	bytes              int64
}

// NewWaits returns a limit of that many bytes, or nil for 0. largest is the most that one call counts.
func NewWaits(bytes, largest int64) *Waits {
	if bytes == 0 {
		return nil
	}
	return &Waits{limit: bytes, largest: largest}
}

// Enter counts a call, and reports whether there was room. If so, the caller must call Leave.
func (w *Waits) Enter(credential, tenant string, bytes int64) (_ Wait, ok bool) {
	if w == nil {
		return Wait{}, true
	}
	wait := Wait{credential, credential + "\x00" + tenant, bytes}
	forTenants := admission.TableLimit(w.limit)
	forCredentials := forTenants
	forCredentials.Overflow = 2*forTenants.Overflow + w.largest
	w.mu.Lock()
	defer w.mu.Unlock()
	asked := bytes
	if w.tenants.Held(wait.tenant) == 0 {
		asked = 1
	}
	if !w.tenants.Accepts(wait.tenant, asked, forTenants) && !w.credentials.Accepts(credential, bytes, forCredentials) {
		return Wait{}, false
	}
	w.credentials.Add(credential, bytes)
	w.tenants.Add(wait.tenant, bytes)
	return wait, true
}

// Leave ends a wait.
func (w *Waits) Leave(wait Wait) {
	if wait.bytes == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.credentials.Add(wait.credential, -wait.bytes)
	w.tenants.Add(wait.tenant, -wait.bytes)
}
