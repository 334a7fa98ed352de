package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/simleader"
)

const (
	tenCalls = "{name: provider, scope: POOL, capacity: 10, period: 1100ms, sliding: true, charge: PERMIT}"
	refilled = "{name: emails, scope: TENANT, capacity: 100, refill: 5, period: 1s}"
	inBursts = "{name: emails, scope: TENANT, capacity: 100, period: 20s, sliding: true, categories: [newsletter]}"
	proPlan  = "pro: {buckets: {emails: {capacity: 100000}}}"
	proRate  = "pro: {buckets: {emails: {capacity: 100000, refill: 100000}}}"
)

// campaign is the pool of the campaign guide, with other buckets.
type campaign struct {
	buckets string
	// plans has "pro" if it is set, and perhaps the default plan "free".
	plans string
	// keyed gives each job a key.
	keyed bool
}

func (c campaign) file() []byte {
	tenants := ""
	if c.plans != "" {
		tenants = ", plans: {" + c.plans + "}, overrides: [{id: pro, plan: pro}]"
	}
	if strings.Contains(c.plans, "free:") {
		tenants += ", default_plan: free"
	}
	leave := ""
	if strings.Contains(c.buckets, "provider") {
		leave = ", leave_tokens: {provider: 1}"
	}
	return fmt.Appendf(nil, `pools:
- name: email
  max_active: 10
  tenants: {defaults: {max_active: 8}%s}
  buckets: [%s]
  lanes: [{name: urgent}, {name: bulk, batch: {size: 100, linger: 1s}, leave_slots: 4%s}]
  categories: {login-code: urgent, newsletter: bulk}`, tenants, c.buckets, leave)
}

// sent returns how many emails the tenant "pro" sends in 20 s of virtual time, while three other tenants also have a
// backlog. A call takes half a second.
func (c campaign) sent(t *testing.T) (emails int) {
	t.Helper()
	_, core, err := policy.Load("email.yaml", c.file())
	if err != nil {
		t.Fatal(err)
	}
	leader := simleader.New(admission.Wall(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()))
	leader.Log(0, admission.ApplyPolicy{Policy: core, ExpectedRevision: admission.AnyRevision})
	for n, tenant := range append([]string{"a", "b", "c"}, slices.Repeat([]string{"pro"}, 25)...) {
		op := &admission.Schedule{Pool: "email"}
		for i := range 1000 {
			e := admission.JobSpec{Tenant: tenant, Key: fmt.Sprint(n, "/", i), Category: "newsletter", Relative: true}
			if c.keyed {
				e.Keys = admission.NewKeys(map[string]string{"domain": "example.com"})
			}
			op.Jobs = append(op.Jobs, e)
		}
		leader.Log(0, op)
	}
	const step, call = 20 * time.Millisecond, 500 * time.Millisecond
	releases := map[admission.Instant][]admission.Op{}
	for now := admission.Instant(0); now < admission.Instant(20*time.Second); now = now.Add(step) {
		results := leader.Log(now, append(releases[now], &admission.NextDue{Pool: "email", MaxItems: 1000, Batch: true, Nonce: uint64(now) + 1})...)
		for _, claim := range results[len(results)-1].(*admission.NextDueResult).Claims {
			done := &admission.Release{Token: claim.Permit.Token, Outcome: admission.OutcomeDone, RetryAfter: admission.Absent, ActualCost: admission.Absent}
			releases[now.Add(call)] = append(releases[now.Add(call)], done)
			if claim.Permit.Tenant == "pro" {
				emails++
			}
		}
	}
	return emails
}

func remarks(t *testing.T, file []byte) (warnings, suggestions []policy.Problem) {
	t.Helper()
	warnings, err := policy.Lint("p.yaml", file)
	if err == nil {
		suggestions, err = policy.Suggest("p.yaml", file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return warnings, suggestions
}

func TestEachBatchMistakeIsFoundAndItsFixIsFaster(t *testing.T) {
	const (
		uncharged = "{name: provider, scope: POOL, capacity: 10, period: 1100ms, sliding: true}"
		perMinute = "{name: provider, scope: POOL, capacity: 600, refill: 600, period: 1m%s}"
		daily     = ", {name: daily, scope: POOL, capacity: 50000, period: 24h, sliding: true, charge: PERMIT, categories: [newsletter]}"
		perDomain = ", {name: domain, scope: KEY, key: domain, capacity: 1000, refill: 1000, period: 1s, categories: [%s]}"
		slide     = `give bucket "emails" sliding: true, period: 20s and no refill, and set this capacity to 100; ` +
			"set its other capacities to what those tenants may send in 20s; limit its categories to this lane"
	)
	for name, c := range map[string]struct {
		wrong, fixed campaign
		field, fix   string
	}{
		"calls without a charge": {campaign{buckets: uncharged}, campaign{buckets: tenCalls}, "buckets[0].charge", "set charge: PERMIT"},
		"calls per minute without a charge": {
			campaign{buckets: fmt.Sprintf(perMinute, "")}, campaign{buckets: fmt.Sprintf(perMinute, ", charge: PERMIT")}, "buckets[0].charge", "set charge: PERMIT",
		},
		"one of two limits on calls without a charge": {
			campaign{buckets: uncharged + daily}, campaign{buckets: tenCalls + daily}, "buckets[0].charge", "set charge: PERMIT",
		},
		"a refilling tenant limit": {
			campaign{buckets: tenCalls + ", " + refilled, plans: proRate}, campaign{buckets: tenCalls + ", " + inBursts, plans: proPlan}, "buckets[1].refill", slide,
		},
		"a refilling tenant limit, where only slots are shared": {
			campaign{buckets: refilled, plans: proRate}, campaign{buckets: inBursts, plans: proPlan}, "buckets[0].refill", slide,
		},
		"a refilling limit in a plan": {
			campaign{buckets: tenCalls + ", {name: emails, scope: TENANT, capacity: 1000, refill: 1000, period: 1s}", plans: proRate + ", free: {buckets: {emails: {capacity: 100, refill: 5}}}"},
			campaign{buckets: tenCalls + ", {name: emails, scope: TENANT, capacity: 20000, period: 20s, sliding: true, categories: [newsletter]}", plans: proPlan + ", free: {buckets: {emails: {capacity: 100}}}"},
			"tenants.plans[free].buckets[emails].refill", slide,
		},
		"a small sliding tenant limit": {
			campaign{buckets: tenCalls + ", {name: emails, scope: TENANT, capacity: 5, period: 1s, sliding: true}", plans: proPlan},
			campaign{buckets: tenCalls + ", " + inBursts, plans: proPlan}, "buckets[1].capacity", slide,
		},
		"a limit by key": {
			campaign{buckets: tenCalls + fmt.Sprintf(perDomain, "newsletter"), keyed: true}, campaign{buckets: tenCalls + fmt.Sprintf(perDomain, "login-code")},
			"buckets[1].key", "limit its categories",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, suggestions := remarks(t, c.wrong.file())
			if len(suggestions) > 0 || len(got) != 1 || got[0].Field != "pools[0]."+c.field || !strings.Contains(got[0].Message, c.fix) {
				t.Errorf("got the warnings %v and the suggestions %v", got, suggestions)
			}
			if warnings, got := remarks(t, c.fixed.file()); len(warnings)+len(got) > 0 {
				t.Errorf("after the fix, got %v and %v", warnings, got)
			}
			before, after := c.wrong.sent(t), c.fixed.sent(t)
			t.Logf("%d emails before the fix, %d after", before, after)
			if before == 0 || after < before*5/4 {
				t.Error("the fix gains less than a quarter")
			}
		})
	}
}

func TestWarningsForLargeLimits(t *testing.T) {
	for buckets, want := range map[string]string{
		tenCalls + ", {name: emails, scope: TENANT, capacity: 50000, refill: 50000, period: 24h}": "period: 24h and no refill, and set this capacity to 50000",
		"{name: provider, scope: POOL, capacity: 1000, refill: 1000, period: 1m}":                 "set charge: PERMIT",
	} {
		if got, _ := remarks(t, campaign{buckets: buckets}.file()); len(got) != 1 || !strings.Contains(got[0].Message, want) {
			t.Errorf("%s: got %v, want %q", buckets, got, want)
		}
	}
}

func TestOneLaneThatLeavesNoSlotsKeepsTheWarningAboutTenants(t *testing.T) {
	warnings, _ := remarks(t, []byte("pools: [{name: p, max_active: 9, lanes: [{name: a}, {name: b, leave_slots: 0}, {name: c, leave_slots: 2}]}]"))
	if !slices.ContainsFunc(warnings, func(p policy.Problem) bool { return strings.Contains(p.Message, "no per-tenant limit") }) {
		t.Errorf("got %v", warnings)
	}
}

func TestALaneThatLingersNeedsNoTokensLeftForIt(t *testing.T) {
	for linger, want := range map[string]bool{"0s": true, "50ms": true, "1s": false} {
		warnings, _ := remarks(t, []byte("pools: [{name: p, buckets: ["+tenCalls+"], categories: {code: a}, "+
			"lanes: [{name: a, batch: {size: 100, linger: "+linger+", shared: true}}, {name: b}]}]"))
		if got := slices.ContainsFunc(warnings, func(p policy.Problem) bool { return strings.Contains(p.Message, "leave_tokens") }); got != want {
			t.Errorf("with a linger of %s, got %v", linger, warnings)
		}
	}
}

func TestCorrectBatchPoliciesDrawNoRemark(t *testing.T) {
	for _, buckets := range []string{
		"{name: provider, scope: POOL, capacity: 14, refill: 14, period: 1s, charge: COST}",
		"{name: provider, scope: POOL, capacity: 50000, window: DAY}",
		tenCalls + ", {name: emails, scope: POOL, capacity: 500, refill: 500, period: 1s, charge: COST, categories: [newsletter]}",
		tenCalls + ", {name: emails, scope: POOL, capacity: 50, refill: 50, period: 1s, categories: [newsletter]}",
		tenCalls + ", {name: codes, scope: POOL, capacity: 5, refill: 5, period: 1s, categories: [login-code]}",
		tenCalls + ", {name: codes, scope: TENANT, capacity: 5, refill: 5, period: 1s, categories: [login-code]}",
		tenCalls + ", {name: calls, scope: TENANT, capacity: 2, refill: 2, period: 1s, charge: PERMIT}",
		tenCalls + ", {name: emails, scope: TENANT, capacity: 50, period: 10s, sliding: true}",
		tenCalls + ", {name: emails, scope: TENANT, capacity: 500, refill: 500, period: 1s}",
		tenCalls + ", {name: emails, scope: TENANT, capacity: 3000, window: MONTH}",
		tenCalls + ", {name: recipient, scope: KEY, key: to, capacity: 3, refill: 3, period: 1h}",
	} {
		if warnings, suggestions := remarks(t, campaign{buckets: buckets}.file()); len(warnings)+len(suggestions) > 0 {
			t.Errorf("%s: got %v and %v", buckets, warnings, suggestions)
		}
	}
}
