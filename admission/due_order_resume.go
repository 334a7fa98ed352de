package admission

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file ends the retry delays of the ordered jobs of a key that an operator has resumed. Nothing in an order runs before
// its first job, so the resume would otherwise move nothing until that job's next attempt, which can be hours away.

// KeyResume is the progress of the scan for one resumed key.
type KeyResume struct {
	// Key and Value name the request key. AllTenants means that the scan goes on to the tenants after Tenant.
	Key, Value string
	AllTenants bool
	// Tenant, by number, and Lock name the next order to examine.
	Tenant uint64
	Lock   string
}

const (
	// maxKeyResumes bounds a pool's unfinished scans, and resumeBatch the orders that they examine in one log entry.
	maxKeyResumes = 1000
	resumeBatch   = 1000
)

// resumeOrders starts a scan.
func (p *pool) resumeOrders(scan KeyResume) *Error {
	if len(p.resumes) >= maxKeyResumes {
		return &Error{
			Reason: LimitReached, Meta: []string{"pool", p.name, "limit", "key_resumes", "capacity", strconv.Itoa(maxKeyResumes)},
			Message: fmt.Sprintf("pool %q is still resuming %d keys; try again in a moment", p.name, maxKeyResumes),
		}
	}
	p.resumes = append(p.resumes, scan)
	return nil
}

func (s *State) resumesOrders(p *pool) bool { return len(p.resumes) > 0 && p.move < MoveSealed }

// stepResumes goes on with the scans in turn, so that a tenant with many orders delays no other's.
func (s *State) stepResumes(p *pool) {
	for budget := collection.Budget(resumeBatch); len(p.resumes) > 0; {
		scan := p.resumes[0]
		p.resumes = slices.Delete(p.resumes, 0, 1)
		if !s.scanOrders(p, &scan, &budget) {
			p.resumes = append(p.resumes, scan)
			return
		}
	}
}

// scanOrders makes the first job of each order due, if it has the scan's key and waits for a retry. It reports whether the
// scan is complete.
func (s *State) scanOrders(p *pool, scan *KeyResume, budget *collection.Budget) bool {
	for budget.Spend(1) {
		first, ok := collection.AtOrAfter(p.ordered, orderedJob{tenant: scan.Tenant, lock: scan.Lock})
		if !ok || (first.tenant != scan.Tenant && !scan.AllTenants) {
			return true
		}
		scan.Tenant, scan.Lock = first.tenant, first.lock+"\x00"
		near := s.due.jobs.last
		e := s.due.jobs.job(s.due.jobs.seek(&near, jobName{tenant: first.tenant, key: first.key}))
		if value, _ := e.terms().keys.Get(scan.Key); value == scan.Value && e.waitsAt(s.w) && e.tried() {
			s.due.makeDue(e)
		}
	}
	return false
}
