package policy

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// Effect is one immediate consequence of applying a new policy, for a pool or a tenant.
type Effect struct {
	Pool string `json:"pool" yaml:"pool"`
	// Tenant is the affected tenant, or empty for the whole pool.
	Tenant string `json:"tenant,omitempty" yaml:"tenant,omitempty"`
	// Text describes the effect to the operator.
	Text string `json:"text" yaml:"text"`
}

// Live is a pool's status under the current policy: its numbers of live permits and jobs, and its tenants.
type Live struct {
	Active  int64
	Entries int64
	Tenants []LiveTenant
}

// LiveTenant is a tenant's status under the current policy.
type LiveTenant struct {
	ID     string
	Active int64
	// Put is true if the tenant has a runtime override (see PutTenants in the API), which survives policy changes.
	Put bool
	// Lane is the lane of its requests without a category.
	Lane string
	// Plan is the plan that the tenant's override names, or empty.
	Plan string
}

// Effects returns the consequences of replacing a policy, such as caps that fall below current use, buckets that
// slow down, and fair shares that shrink. live has each pool's status, by name.
func Effects(was, is admission.Policy, live map[string]Live) []Effect {
	var all []Effect
	for i := range is.Pools {
		for j := range was.Pools {
			if was.Pools[j].Name == is.Pools[i].Name {
				e := effects{was: &was.Pools[j], is: &is.Pools[i], live: live[is.Pools[i].Name]}
				e.wasTenants, e.isTenants = indexTenants(e.was), indexTenants(e.is)
				e.pool()
				e.events()
				e.records()
				e.jobs()
				e.tenantNames()
				e.buckets()
				e.minShares()
				e.plans()
				e.tenants()
				e.oversized()
				all = append(all, e.all...)
			}
		}
	}
	return append(all, deletedLedgers(was, is)...)
}

type effects struct {
	was, is               *admission.PoolPolicy
	wasTenants, isTenants tenantIndex
	live                  Live
	all                   []Effect
}

func (e *effects) add(tenant, format string, args ...any) {
	e.all = append(e.all, Effect{Pool: e.is.Name, Tenant: tenant, Text: fmt.Sprintf(format, args...)})
}

func (e *effects) pool() {
	if e.was.Shadow != e.is.Shadow {
		if e.is.Shadow {
			e.add("", "switches to shadow mode: limits are no longer enforced")
		} else {
			e.add("", "leaves shadow mode: limits are now enforced")
		}
	}
	e.cap("", "max_active", e.was.MaxActive, e.is.MaxActive, e.live.Active)
	if hold := e.is.MaxHold; hold > 0 && (e.was.MaxHold == 0 || hold < e.was.MaxHold) {
		e.add("", "max_hold falls to %s: new work is asked to stop after that time; live permits keep their limit", Short(hold))
	}
	was, is := e.was.Fairness, e.is.Fairness
	if was.Unit != is.Unit {
		e.add("", "weights now divide %s, not %s", divided[is.Unit], divided[was.Unit])
	}
	switch {
	case is.Protect && !was.Protect:
		e.add("", "fairness.protect is on: heavy tenants get smaller bursts and can be denied with FAIR_SHARE")
	case was.Protect && !is.Protect:
		e.add("", "fairness.protect is off: callers that do not wait are served in order of arrival")
	}
}

func (e *effects) events() {
	switch was, is := e.was.Events.WithDefaults(), e.is.Events.WithDefaults(); {
	case !was.Enabled:
	case !is.Enabled:
		e.add("", "events are turned off: retained events are dropped and watchers are disconnected")
	case is.MaxCount < was.MaxCount || is.MaxAge < was.MaxAge:
		e.add("", "event retention shrinks: older events are dropped, even if consumers have not read them")
	}
}

var divided = map[admission.FairnessUnit]string{
	admission.UnitGrant: "grants", admission.UnitCost: "cost", admission.UnitTime: "slot time",
}

// cap adds an effect if a cap changes from was to is, and held, the number of live permits, already reaches the
// new cap. A cap of 0 means no cap.
func (e *effects) cap(tenant, name string, was, is, held int64) {
	if is == was || is == 0 || held < is {
		return
	}
	e.add(tenant, "%s falls to %d, and %d permits are live: nothing is granted until %d have ended", name, is, held, held-is+1)
}

func (e *effects) buckets() {
	for _, b := range e.is.Buckets {
		was, ok := bucketNamed(e.was, b.Name, b.Scope)
		if !ok {
			e.add("", "bucket %s is new: %s%s", b.Name, describeLimit(b), sharedBy(b))
			continue
		}
		e.slows("", was, b)
		e.reach(was, b)
		e.allTenants(was, b)
	}
	for _, b := range e.was.Buckets {
		if _, ok := bucketNamed(e.is, b.Name, b.Scope); !ok {
			e.add("", "bucket %s is removed: its limit no longer applies", b.Name)
		}
	}
}

func sharedBy(b admission.BucketPolicy) string {
	if b.AllTenants {
		return " for each " + b.Key + ", across all tenants"
	}
	return ""
}

// allTenants adds an effect if a KEY bucket's all_tenants setting changes.
func (e *effects) allTenants(was, is admission.BucketPolicy) {
	afresh := "every value starts full and unpaused"
	if is.Concurrent {
		afresh = "live permits are counted again, and pauses end"
	}
	switch {
	case is.AllTenants && !was.AllTenants:
		e.add("", "bucket %s now limits each %s across all tenants: %s; runtime overrides of its capacity stop applying", is.Name, is.Key, afresh)
	case was.AllTenants && !is.AllTenants:
		e.add("", "bucket %s now limits each %s per tenant, so tenants together can exceed it: %s", is.Name, is.Key, afresh)
	}
}

// minShares adds an effect for each lane whose min_share changes. A lane that is removed loses its share while it drains.
func (e *effects) minShares() {
	for _, l := range e.is.Lanes {
		switch was := minShareOf(e.was, l.Name); {
		case l.MinShare == 0 || l.MinShare == was:
		case was == 0:
			e.add("", "lane %s gets %d%% of scarce slots or tokens while it has work: higher lanes lose that much", l.Name, l.MinShare)
		default:
			e.add("", "lane %s gets %d%% of scarce slots or tokens while it has work, was %d%%", l.Name, l.MinShare, was)
		}
	}
	for _, l := range e.was.Lanes {
		onTop := len(e.is.Lanes) > 0 && e.is.Lanes[0].Name == l.Name
		if l.MinShare > 0 && minShareOf(e.is, l.Name) == 0 && !onTop {
			e.add("", "lane %s loses its min_share of %d%%: a backlog in higher lanes can stop it", l.Name, l.MinShare)
		}
	}
}

// minShareOf returns a lane's min_share, or 0 if the pool has no such lane.
func minShareOf(p *admission.PoolPolicy, lane string) int64 {
	if i := slices.IndexFunc(p.Lanes, func(l admission.LanePolicy) bool { return l.Name == lane }); i >= 0 {
		return p.Lanes[i].MinShare
	}
	return 0
}

// reach adds an effect if a bucket's meter, categories, key, window or sliding setting changes, or if a concurrent
// bucket's charge does.
func (e *effects) reach(was, is admission.BucketPolicy) {
	changed := func(text string, of func(admission.BucketPolicy) string) {
		if of(was) != of(is) {
			e.add("", "bucket %s %s %s, was %s", is.Name, text, of(is), of(was))
		}
	}
	if was.Meter != is.Meter || is.Concurrent {
		changed("charges", charged)
	}
	changed("applies to", func(b admission.BucketPolicy) string {
		return cmp.Or(strings.Join(slices.Collect(b.Categories.All()), ", "), "all categories")
	})
	if was.Key != is.Key {
		e.add("", "bucket %s has key %s, was %s: requests and jobs escape its limit until they send %[2]s", is.Name, is.Key, was.Key)
	}
	if (was.Calendar != is.Calendar || was.Sliding != is.Sliding) && !was.Blocked && !is.Blocked && was.Concurrent == is.Concurrent {
		changed("refills", refills)
	}
}

func charged(b admission.BucketPolicy) string {
	switch {
	case b.PerPermit:
		return "1 per permit"
	case b.Meter != "":
		return "meter " + b.Meter
	}
	return "the cost"
}

func refills(b admission.BucketPolicy) string {
	switch {
	case b.OneShot:
		return "never"
	case b.Sliding:
		return "one period after each grant"
	case b.Calendar.Window == 0:
		return "continuously"
	}
	return fmt.Sprintf("each %s in %s", windows[b.Calendar.Window].name, cmp.Or(b.Calendar.TimeZone, "UTC"))
}

// windows has the nominal length of each window, for comparing rates.
var windows = map[admission.Window]struct {
	name   string
	length time.Duration
}{
	admission.WindowMinute: {"minute", time.Minute},
	admission.WindowHour:   {"hour", time.Hour},
	admission.WindowDay:    {"day", 24 * time.Hour},
	admission.WindowWeek:   {"week", 7 * 24 * time.Hour},
	admission.WindowMonth:  {"month", 30 * 24 * time.Hour},
}

func bucketNamed(p *admission.PoolPolicy, name string, scope admission.Scope) (admission.BucketPolicy, bool) {
	for _, b := range p.Buckets {
		if b.Name == name && b.Scope == scope {
			return b, true
		}
	}
	return admission.BucketPolicy{}, false
}

// slows adds an effect if a bucket becomes stricter, switches to or from concurrent, or gets a new
// adaptive minimum. It reports whether it added one.
func (e *effects) slows(tenant string, was, is admission.BucketPolicy) bool {
	switch {
	case is.Blocked && !was.Blocked:
		e.add(tenant, "bucket %s is blocked: all requests that charge it are denied", is.Name)
	case was.Blocked:
		return false
	case is.Concurrent && !was.Concurrent:
		e.add(tenant, "bucket %s allows %s, counting live permits, was %s", is.Name, describeLimit(is), describeLimit(was))
	case was.Concurrent && !is.Concurrent:
		e.add(tenant, "bucket %s starts full and allows %s, was %s", is.Name, describeLimit(is), describeLimit(was))
	case is.AdaptiveMin > 0 && was.AdaptiveMin == 0:
		e.add(tenant, "bucket %s allows %s and starts at the lowest, was %d: live permits keep what they hold", is.Name, describeLimit(is), was.Capacity)
	case is.AdaptiveMin != was.AdaptiveMin:
		e.add(tenant, "bucket %s allows %s, was %s", is.Name, describeLimit(is), describeLimit(was))
	case is.Concurrent && is.Capacity < was.Capacity:
		e.add(tenant, "bucket %s allows %s, was %d: live permits keep what they hold", is.Name, describeLimit(is), was.Capacity)
	case rate(is).Cmp(rate(was)) < 0:
		e.add(tenant, "bucket %s slows down: %s, was %s", is.Name, describeLimit(is), describeLimit(was))
	case is.Capacity < was.Capacity:
		e.add(tenant, "bucket %s allows smaller bursts: %d, was %d", is.Name, is.Capacity, was.Capacity)
	default:
		return false
	}
	return true
}

// rate returns the bucket's refill rate in tokens per nanosecond.
func rate(b admission.BucketPolicy) *big.Rat {
	if b.OneShot || b.Blocked {
		return new(big.Rat)
	}
	if w, ok := windows[b.Calendar.Window]; ok {
		return big.NewRat(b.Capacity, int64(w.length))
	}
	if b.Sliding {
		return big.NewRat(b.Capacity, max(int64(b.Period), 1))
	}
	return big.NewRat(b.Refill, max(int64(b.Period), 1))
}

func describeLimit(b admission.BucketPolicy) string {
	switch {
	case b.Blocked:
		return "blocked"
	case b.AdaptiveMin > 0:
		return fmt.Sprintf("%d to %d at once", min(b.AdaptiveMin, b.Capacity), b.Capacity)
	case b.Concurrent:
		return fmt.Sprintf("%d at once", b.Capacity)
	case b.OneShot:
		return fmt.Sprintf("%d once", b.Capacity)
	case b.Sliding:
		return fmt.Sprintf("%d in any %s", b.Capacity, shortDuration(b.Period))
	case b.Calendar.Window != 0:
		return fmt.Sprintf("%s per calendar %s", Amount(b.Capacity, admission.IsMoney(b.Meter)), windows[b.Calendar.Window].name)
	}
	return fmt.Sprintf("%d in %s", b.Refill, shortDuration(b.Period))
}

func (e *effects) tenants() {
	for _, t := range e.live.Tenants {
		if t.Put {
			e.overrideLane(t)
			continue // its runtime override may set any of these fields
		}
		was, is := e.wasTenants.share(t.ID), e.isTenants.share(t.ID)
		e.cap(t.ID, "max_active", was.MaxActive, is.MaxActive, t.Active)
		if a, b := preferred(was), preferred(is); b < a {
			e.add(t.ID, "is entitled to %d permits, was %d", b, a)
		}
		if _, own := e.isTenants.overrides[t.ID]; own || was.Plan+is.Plan == "" { // e.plans covers the tenants that only follow a plan
			e.ownBuckets(t.ID, was, is)
		}
	}
	e.weights()
}

// overrideLane adds an effect if the new policy removes the lane that t's runtime override names. The operator
// could miss that, because runtime overrides are not in the policy file.
func (e *effects) overrideLane(t LiveTenant) {
	kept := slices.ContainsFunc(e.is.Lanes, func(l admission.LanePolicy) bool { return l.Name == t.Lane })
	if to := defaultLane(e.is); !kept && t.Lane != e.was.Plans[e.was.PlanFor(t.Plan)].Lane && t.Lane != to && t.Lane != defaultLane(e.was) && t.Lane != "" {
		e.add(t.ID, "its runtime override names lane %s, which is removed: its requests move to lane %s", t.Lane, to)
	}
}

// defaultLane is the lane of a tenant without one of its own.
func defaultLane(p *admission.PoolPolicy) string {
	if len(p.Lanes) == 0 {
		return "default"
	}
	return cmp.Or(p.Defaults.Lane, p.Lanes[len(p.Lanes)-1].Name)
}

// ownBuckets reports the buckets that become stricter for a tenant or plan with its own bucket settings.
func (e *effects) ownBuckets(id string, was, is admission.TenantPolicy) {
	for _, b := range e.is.Buckets {
		before, ok := bucketNamed(e.was, b.Name, b.Scope)
		if !ok || b.Scope == admission.ScopePool {
			continue
		}
		own, had := ownNumbers(b, is.Buckets[b.Name]), ownNumbers(before, was.Buckets[b.Name])
		if own == b && had == before {
			continue // no override: e.buckets has reported the change
		}
		e.slows(id, had, own)
	}
}

// weights reports weight changes of the tenants that have an override in either policy.
func (e *effects) weights() {
	for i := range e.is.Overrides {
		id := e.is.Overrides[i].ID
		was, is := e.wasTenants.share(id), e.isTenants.share(id)
		if was.Weight != is.Weight {
			e.add(id, "has weight %d, was %d", is.Weight, was.Weight)
		}
	}
	for i := range e.was.Overrides {
		id := e.was.Overrides[i].ID
		if _, kept := e.isTenants.overrides[id]; !kept && e.wasTenants.share(id).Weight != e.isTenants.share(id).Weight {
			e.add(id, "has weight %d, was %d", e.isTenants.share(id).Weight, e.wasTenants.share(id).Weight)
		}
	}
}

// tenantIndex finds a tenant's settings in a pool without scanning its overrides.
type tenantIndex struct {
	pool      *admission.PoolPolicy
	overrides map[string]admission.TenantPolicy
}

func indexTenants(p *admission.PoolPolicy) tenantIndex {
	x := tenantIndex{p, make(map[string]admission.TenantPolicy, len(p.Overrides))}
	for _, o := range p.Overrides {
		x.overrides[o.ID] = o
	}
	return x
}

// share returns the effective settings that the policy gives a tenant without a runtime override.
func (x tenantIndex) share(id string) admission.TenantPolicy {
	share := x.pool.Settings(x.overrides[id])
	share.Weight = max(share.Weight, 1)
	return share
}

func preferred(t admission.TenantPolicy) int64 {
	if t.PreferredActive == nil {
		return 0
	}
	return *t.PreferredActive
}

func ownNumbers(b admission.BucketPolicy, o admission.BucketOverride) admission.BucketPolicy {
	if o.Capacity != 0 {
		b.Capacity, b.Blocked = o.Capacity, false
	}
	if o.Refill != 0 {
		b.Refill = o.Refill
	}
	if o.Period != 0 {
		b.Period = o.Period
	}
	b.Blocked = b.Blocked || o.Blocked
	return b
}

// shortDuration writes whole hours or minutes in that one unit, such as 2h or 90m.
func shortDuration(d time.Duration) string {
	switch {
	case d%time.Hour == 0 && d != 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0 && d != 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}
