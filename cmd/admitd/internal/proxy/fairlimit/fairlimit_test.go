package fairlimit

import "testing"

// fill returns how many requests of size n a caller gets.
func fill(l *Limit, tenant, caller string, n int) (got int) {
	for c := l.Claim(tenant, caller); c.Grow(n); c = l.Claim(tenant, caller) {
		got++
	}
	return got
}

func TestEachHoldsAtMostWhatIsLeft(t *testing.T) {
	shared, own := New(32), NewPerTenant(32)
	for _, c := range []struct {
		limit          *Limit
		tenant, caller string
		want           int
	}{
		{shared, "a", "alice", 8}, {shared, "a", "bob", 4}, {shared, "b", "", 10}, {shared, "a", "carol", 0},
		{own, "a", "alice", 16}, {own, "a", "bob", 8}, {own, "b", "alice", 16}, {own, "a", "", 8},
	} {
		if got := fill(c.limit, c.tenant, c.caller, 1); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestACallersOnlyRequestMayHaveItsTenantsPart(t *testing.T) {
	l := New(32)
	c := l.Claim("a", "alice")
	if !c.Grow(12) || !c.Grow(4) || c.Grow(1) {
		t.Errorf("it has %d, want 16", c.n)
	}
	if c.Release(); len(l.held) != 0 || fill(l, "a", "alice", 1) != 8 {
		t.Errorf("the release has left %v", l.held)
	}
}
