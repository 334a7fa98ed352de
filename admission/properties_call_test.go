package admission_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
)

// With shared calls and worker categories, all derived state is correct after each log entry, a View agrees with
// Shedding, and a restored state goes on alike.
func TestSharedCallsInAnyHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g, s := history.NewWith(t, history.All&^(history.EarlierLevels|history.ManyBuckets), history.SharedCalls|history.Kinds), admission.New()
		var twin *admission.State
		rewound := false
		apply := func(e admission.Entry) {
			at, wall := s.Now()
			rewound = rewound || e.W.Sub(wall) < max(e.T.Sub(at), 0)
			g.Observe(s, e, s.Apply(e))
			admission.Check(t, s)
			checkViewTimes(t, s, rewound)
			if twin == nil {
				return
			}
			twin.Apply(e)
			if twin.Snapshot().Digest() != s.Snapshot().Digest() {
				t.Fatalf("the restored state differs after %+v", e)
			}
			twin = nil
		}
		apply(g.First(g.Policy(t)))
		t.Repeat(map[string]func(*rapid.T){
			"entry":        func(t *rapid.T) { apply(g.Next(t, s, 6)) },
			"second entry": func(t *rapid.T) { apply(g.Next(t, s, 3)) },
			"restore":      func(t *rapid.T) { twin = admission.RestoredCopy(t, s) },
		})
	})
}

// checkViewTimes checks that each retry time in a View is the one that Shedding reports. rewound means that the wall
// clock has stepped back, so that a window's time may be early; see View.All.
func checkViewTimes(t *rapid.T, s *admission.State, rewound bool) {
	at, wall := s.Now()
	for _, pool := range history.Pools {
		view, err := s.View(at, wall, pool)
		if err != nil {
			continue
		}
		for row := range view.All(admission.HeldFilter{}) {
			if row.RetryAfter == admission.Absent {
				continue
			}
			held := s.Shedding(at, wall, admission.SheddingQuery{Pool: pool, Tenant: row.Tenant, Unclaimed: true}).Held
			agrees := func(h admission.HeldTenant) bool {
				h.Limit = "" // a View leaves it to NameLimits; TestViewsDoNotChange compares the names
				if rewound && row.Reason == admission.TenantRate {
					h.RetryAfter = min(h.RetryAfter, row.RetryAfter)
				}
				return h == row
			}
			if !slices.ContainsFunc(held, agrees) {
				t.Fatalf("a View has the row %+v, but Shedding has %+v", row, held)
			}
		}
	}
}
