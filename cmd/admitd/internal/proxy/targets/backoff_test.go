package targets

import (
	"strconv"
	"testing"
	"time"
)

func TestASuccessEndsTheDoubling(t *testing.T) {
	b, now := newBackoffs(), time.Now()
	refuse := func(tenant string, want time.Duration) {
		t.Helper()
		if got := b.refused(refusedCall{tenant: tenant, spreads: true, canPause: true, maxPause: time.Hour}, now); got != want {
			t.Errorf("a refusal of %s pauses for %v, want %v", tenant, got, want)
		}
		now = now.Add(want)
	}
	refuse("a", 0)
	refuse("a", 0)
	for i, seconds := range []time.Duration{1, 2, 4, 8, 8} {
		refuse(strconv.Itoa(i%2), seconds*time.Second)
	}
	b.succeeded(Scope{}, 0, "c")
	refuse("a", 0)
	refuse("b", time.Second)
	now = now.Add(time.Minute)
	refuse("a", 0)
}

func TestOneTenantCannotFillTheBackoffs(t *testing.T) {
	b, now := newBackoffs(), time.Now()
	for i := range 2 * maxBackoffs {
		b.refused(refusedCall{tenant: "a", scope: Scope{Model: strconv.Itoa(i)}, maxPause: time.Hour}, now)
	}
	b.refused(refusedCall{tenant: "b", maxPause: time.Hour}, now)
	if len(b.scopes) > maxBackoffs || !b.until(Scope{}, 0, "b").After(now) {
		t.Errorf("with %d scopes, another tenant is held until %v", len(b.scopes), b.until(Scope{}, 0, "b"))
	}
	if b.sweep(now.Add(time.Minute)); len(b.scopes) > 0 {
		t.Errorf("%d scopes are left", len(b.scopes))
	}
}
