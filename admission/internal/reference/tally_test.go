package reference

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/admitd/admit/admission"
)

// tally counts the operations and shed reasons in random histories. The nightly run
// fails if any is rare or missing.
type tally map[string]int

func (n tally) Count(op admission.Op, r admission.Result) {
	n["op "+reflect.Indirect(reflect.ValueOf(op)).Type().Name()]++
	switch r := r.(type) {
	case *admission.AcquireResult:
		n.shed(r.Decision.Shed)
	case *admission.ScheduleResult:
		for _, row := range r.Entries {
			n.reason(row.Reason)
		}
	}
}

func (n tally) Ended(end admission.WaitEnd) { n.shed(end.Result.Decision.Shed) }

func (n tally) Held(rows []admission.HeldTenant) {
	for _, row := range rows {
		n.reason(row.Reason)
	}
}

// Holds counts the ways in which work is held after a log entry, and how the entry moved any.
func (n tally) Holds(model *naive) {
	see := func(is bool, what string) {
		if is {
			n[what]++
		}
	}
	for _, p := range model.pools {
		parked := func(who string, on naiveParking) {
			if i := p.bucketNamed(on.bucket); i >= 0 {
				b := p.policy.Buckets[i]
				scope := map[admission.Scope]string{admission.ScopePool: "POOL", admission.ScopeTenant: "TENANT", admission.ScopeKey: "KEY"}[b.Scope]
				see(b.OneShot, who+" parked on a "+scope+" one_shot bucket")
				see(!b.OneShot, who+" parked on a "+scope+" window")
			}
		}
		for _, w := range model.parkedWaiters(p) {
			parked("waiters", w.parked)
			for key, value := range keyValues(w.op.Keys) {
				see(w.parked.bucket == "" && model.firstOnKey(w.d, w.source(), key, value) != w, "waiters behind another on a key")
			}
		}
		for _, d := range p.demands() {
			for _, q := range d.ready {
				parked("entries", q.parked)
			}
			see(d.lease.until != 0, "poll leases of a tenant")
			see(p.lane(d.lane).lease.until > model.t && len(d.ring) > 0, "entries under the poll lease of a lane")
			see(slices.Contains(d.behind[:], admission.TenantRate), "work behind its tenant's set-aside")
			see(slices.Contains(d.behind[:], admission.TenantCap) || slices.Contains(d.behind[:], admission.LaneCap), "work behind its tenant's kept slot")
			see(d.tokensDue != [sources]admission.Instant{}, "work under a cap whose tokens are due")
			see(d.oneItem().costs != "" && (d.waitsIn(entitled) || d.waitsIn(borrowing)), "queued work with a zero cost")
		}
	}
	for _, what := range model.moves {
		n[what]++
	}
}

func (n tally) shed(s *admission.Shed) {
	if s != nil {
		n.reason(s.Reason)
	}
}

func (n tally) reason(r admission.Reason) {
	if r != admission.ReasonNone {
		n["reason "+r.String()]++
	}
}

// Report logs the counts in the format that internal/dev/nightly parses.
func (n tally) Report(t *testing.T) {
	for _, what := range slices.Sorted(maps.Keys(n)) {
		t.Logf("tally %8d  %s", n[what], what)
	}
}
