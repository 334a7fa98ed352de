package targets

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/admitd/admit/internal/proxy/provider"
)

// contend has four callers for each demand call an account of 10,000 tokens a second for ten minutes, and returns each tenant's
// percentage of those. Earlier demands win every race. The account never accepts the tenant "refused".
func contend(t *testing.T, demands ...demand) map[string]int64 {
	const perTick, tick, ticks = 1000, 100 * time.Millisecond, 6000
	s, got := NewSet(peers("a"), nil), map[string]int64{}
	var callers []*Search
	for _, d := range demands {
		for range 4 {
			c := s.Search(d.tenant, Scope{})
			c.Lane, c.Tokens, got[d.tenant] = d.lane, d.tokens, 0
			callers = append(callers, &c)
		}
	}
	var left int64
	for range ticks {
		time.Sleep(tick)
		left = min(left+perTick, 600*perTick)
		for _, c := range callers {
			if c.Restart(); !c.Next(t.Context(), 0, anyTarget).Taken {
				continue
			}
			wait := time.Duration(c.Tokens-left) * tick / perTick
			if s.Done(0); c.tenant == "refused" {
				wait = 10 * time.Second
			}
			if wait > 0 {
				c.Refused(0, provider.Refusal{Wait: wait}, false, time.Minute)
				c.WillRetry(time.Minute)
				continue
			}
			c.Accepted(0)
			left -= c.Tokens
			got[c.tenant] += c.Tokens
		}
	}
	for tenant := range got {
		got[tenant] /= perTick * ticks / 100
	}
	return got
}

func TestShortPromptsDoNotStarveLongOnes(t *testing.T) {
	short, long := demand{"short", 0, 10_000}, demand{"long", 0, 100_000}
	for name, c := range map[string]struct {
		demands []demand
		least   map[string]int64
	}{
		"two tenants":              {[]demand{short, long}, map[string]int64{"short": 30, "long": 30}},
		"two with short prompts":   {[]demand{short, {"other", 0, 7000}, long}, map[string]int64{"long": 20}},
		"two with long prompts":    {[]demand{short, long, {"longer", 0, 150_000}}, map[string]int64{"short": 15, "long": 15, "longer": 15}},
		"a lower lane":             {[]demand{short, {"long", 1, 100_000}}, map[string]int64{"short": 95}},
		"a call that never passes": {[]demand{short, {"refused", 0, 100_000}}, map[string]int64{"short": 95}},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := contend(t, c.demands...)
			t.Log(name, got)
			if slices.ContainsFunc(slices.Collect(maps.Keys(c.least)), func(tenant string) bool { return got[tenant] < c.least[tenant] }) {
				t.Errorf("%s: got %v, want at least %v", name, got, c.least)
			}
		})
	}
}

func TestAHeadStartHoldsOnlyTenantsThatAreRefused(t *testing.T) {
	h, now := headStarts{evenAt: map[string]int64{"short": 0, "long": 0}}, time.Now()
	for range 10 {
		h.accepted(demand{tenant: "short", tokens: 1})
	}
	h.offer(headStart{demand{tenant: "long", tokens: 10}, time.Second, now.Add(time.Second)}, now)
	for tenant, held := range map[string]bool{"short": true, "long": false, "other": false} {
		if h.until(demand{tenant: tenant, tokens: 10}).After(now) != held {
			t.Errorf("%s: held is %t", tenant, !held)
		}
	}
}
