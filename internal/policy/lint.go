package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The defaults of limits.entries and limits.waiting.
const (
	defaultEntries = 10_000_000
	defaultWaiting = 10_000
)

// oneCent is 0.01 in millionths, the unit of money buckets.
const oneCent = 10_000

// Lint returns warnings about settings that are valid but probably unintended. For an invalid policy it returns the
// same error as Load.
func Lint(name string, data []byte) ([]Problem, error) {
	return inspect(name, data, func(l *linter) {
		l.limits()
		l.checkLeasedTokens()
		l.concurrent()
		l.lanes()
		l.shares()
		l.envoy()
		l.protect()
		l.budgets()
		l.batches()
	})
}

// inspect runs check on each pool of a file, and returns its findings in the file's order.
func inspect(name string, data []byte, check func(*linter)) ([]Problem, error) {
	root, err := parsePolicy(name, data)
	if err != nil {
		return nil, err
	}
	msg, core, err := fromFile(name, root)
	if err != nil {
		return nil, err
	}
	t := newTree(root)
	var advice []Problem
	for i := range core.Pools {
		l := linter{pool: &core.Pools[i], at: fmt.Sprintf("pools[%d]", i), say: func(field, message string) {
			node := t.nearest(parsePath(field).key)
			advice = append(advice, Problem{Line: node.Line, Column: node.Column, Field: field, Message: message})
		}}
		l.stated = msg.GetPools()[i]
		l.written = func(field string) bool { return t.nodes[parsePath(field).key] != nil }
		check(&l)
	}
	if ordered, ok := NewFileError(name, advice).(*FileError); ok {
		return ordered.Problems, nil
	}
	return nil, nil
}

// linter looks at one pool.
type linter struct {
	pool *admission.PoolPolicy
	at   string
	say  func(field, message string)
	// stated is the pool as written, with the explicit defaults that the engine's form drops.
	stated *admitv1.Pool
	// written reports whether the file has the field, even with a zero value.
	written func(field string) bool
}

// fillsSlots reports whether the pool has several lanes, and each one below the top explicitly sets leave_slots:
// 0. That confirms that no slot is meant to stay free.
func (l *linter) fillsSlots() bool {
	for i, lane := range l.pool.Lanes {
		if i > 0 && (lane.LeaveSlots > 0 || !l.written(fmt.Sprintf("%s.lanes[%d].leave_slots", l.at, i))) {
			return false
		}
	}
	return len(l.pool.Lanes) > 1
}

func (l *linter) scoped(scope admission.Scope) (names []string) {
	for _, b := range l.pool.Buckets {
		if b.Scope == scope {
			names = append(names, b.Name)
		}
	}
	return names
}

func (l *linter) limits() {
	if l.pool.MaxActive == 0 && l.defaultSettings().MaxActive == 0 && len(l.pool.Buckets) == 0 && len(l.pool.Envoy) == 0 {
		l.say(l.at, "the pool is unlimited: it has no bucket, and no max_active for itself or each tenant")
	}
	if hold := l.pool.MaxHold; hold > 0 && hold < l.pool.PermitTTL {
		l.say(l.at+".permit_ttl", fmt.Sprintf("exceeds the pool's max_hold of %s: "+
			"a crashed worker can keep its lock for longer than its work may run; set it to %[1]s or less", Short(hold)))
	}
	if l.pool.Shadow {
		l.say(l.at+".enforcement", "the pool is in shadow mode: requests over a limit are admitted")
	}
	if l.slotsBind() && !l.fillsSlots() && l.defaultSettings().MaxActive == 0 && len(l.scoped(admission.ScopeTenant)) == 0 {
		l.say(l.at+".tenants.defaults", "no per-tenant limit: one tenant can hold every slot while the others wait")
	}
	for i := range l.pool.Buckets {
		if b := &l.pool.Buckets[i]; admission.IsMoney(b.Meter) && BelowOneCent(b.Capacity) && !l.written(fmt.Sprintf("%s.buckets[%d].money", l.at, i)) {
			l.say(fmt.Sprintf("%s.buckets[%d].capacity", l.at, i),
				fmt.Sprintf("money counts in millionths, so %d is less than 0.01; for currency units, write money: %[1]d.00", b.Capacity))
		}
	}
}

// checkLeasedTokens warns of leased-token settings (share) that prevent leasing, or let sidecars lease over half of a bucket.
func (l *linter) checkLeasedTokens() {
	some := slices.ContainsFunc(l.pool.Buckets, func(b admission.BucketPolicy) bool { return b.Share.Max > 0 })
	for i := range l.pool.Buckets {
		b := &l.pool.Buckets[i]
		at := fmt.Sprintf("%s.buckets[%d]", l.at, i)
		switch {
		case some && b.Share.Max == 0 && !b.Concurrent && b.Scope != admission.ScopeKey && b.Categories == "": // other kinds apply to only some requests
			l.say(at, fmt.Sprintf("bucket %q has no share, so sidecars cannot lease tokens from the other buckets either", b.Name))
		case b.Share.Max > b.Capacity/2:
			l.say(at+".share.max", "more than half of capacity: leased tokens do not refill, so direct callers may have to wait")
		}
	}
}

func (l *linter) lanes() {
	slots, tokens := int64(0), map[string]int64{}
	for i := range l.pool.Lanes {
		lane := &l.pool.Lanes[i]
		at := fmt.Sprintf("%s.lanes[%d]", l.at, i)
		if !l.laneIsUsed(lane.Name) {
			l.say(at, fmt.Sprintf("lane %q is unused: no category or tenant maps to it", lane.Name))
		}
		slots = max(slots, lane.LeaveSlots)
		for name, n := range lane.LeaveTokens {
			tokens[name] = max(tokens[name], n)
		}
		if i == 0 {
			continue
		}
		l.leaves(at, i, slots, tokens)
		if lane.Yield != nil {
			l.yields(at+".yield", i, lane.Yield)
		}
		if lane.MinShare > 0 {
			l.minShare(at+".min_share", i, slots)
		}
	}
}

// leaves warns if a lane can take all slots or tokens, leaving none for higher lanes.
func (l *linter) leaves(at string, rank int, slots int64, tokens map[string]int64) {
	lane := l.pool.Lanes[rank].Name
	var all []string
	if l.slotsBind() && slots == 0 && !l.written(at+".leave_slots") {
		all = append(all, "slots (leave_slots)")
	}
	for _, b := range l.pool.Buckets {
		reservable := b.AdaptiveMin == 0 && b.Capacity != 1 // a single token cannot be reserved
		if reservable && tokens[b.Name] == 0 && l.contested(b, rank) && !lingerForToken(l.pool.Lanes[:rank], b) {
			all = append(all, fmt.Sprintf("tokens of bucket %s (leave_tokens)", b.Name))
		}
	}
	if len(all) > 0 {
		l.say(at, fmt.Sprintf("lane %q reserves nothing for higher lanes: it may take all %s", lane, strings.Join(all, " and all ")))
	}
}

// minShare warns of the settings with which a lane's min_share costs higher lanes more than the share, or does not hold.
// slots is how many the lane leaves free.
func (l *linter) minShare(at string, rank int, slots int64) {
	lane := &l.pool.Lanes[rank]
	if lane.Yield != nil {
		l.say(at, fmt.Sprintf("lane %q gets nothing while it yields, which is when it needs its share; remove yield or min_share", lane.Name))
	}
	for _, b := range l.pool.Buckets {
		switch {
		case !l.contested(b, rank):
		case b.Concurrent && !b.PerPermit:
			l.say(at, fmt.Sprintf("higher lanes can lose far more than %d%% while tokens of concurrent bucket %q are set aside for a large job of lane %q; "+
				"give the bucket charge: PERMIT, or remove min_share", lane.MinShare, b.Name, lane.Name))
		case b.Sliding && slots == 0 && l.slotsBind() && l.pool.MaxActive > 1:
			l.say(at, fmt.Sprintf("higher lanes can lose far more than %d%% if long jobs of lane %q fill the slots while sliding bucket %q is scarce; "+
				"set leave_slots on this lane", lane.MinShare, lane.Name, b.Name))
		}
	}
}

// contested reports whether b is a POOL bucket that both the lane at index rank and a higher lane charge.
func (l *linter) contested(b admission.BucketPolicy, rank int) bool {
	return b.Scope == admission.ScopePool && l.charges(b, l.pool.Lanes[rank:rank+1]) && l.charges(b, l.pool.Lanes[:rank])
}

// charges reports whether the bucket applies to any work in these lanes.
func (l *linter) charges(b admission.BucketPolicy, lanes []admission.LanePolicy) bool {
	for category := range b.Categories.All() {
		if slices.ContainsFunc(lanes, func(lane admission.LanePolicy) bool { return lane.Name == l.pool.Categories[category] }) {
			return true
		}
	}
	return b.Categories == ""
}

func (l *linter) yields(at string, rank int, y *admission.YieldPolicy) {
	if !slices.ContainsFunc(l.pool.Lanes[:rank], func(above admission.LanePolicy) bool { return l.laneIsUsed(above.Name) }) {
		l.say(at, "has no effect: no category or tenant maps to a higher lane")
		return
	}
	entries, waiting := l.pool.Limits.Entries, l.pool.Limits.Waiting
	if entries == 0 {
		entries = defaultEntries
	}
	if waiting == 0 {
		waiting = defaultWaiting
	}
	if y.Above >= entries+waiting {
		l.say(at+".above", fmt.Sprintf("never reached: the pool holds at most %d jobs and %d waiting requests", entries, waiting))
	}
}

// laneIsUsed reports whether any category, override, plan or tenant default maps to the lane.
func (l *linter) laneIsUsed(lane string) bool {
	for _, to := range l.pool.Categories {
		if to == lane {
			return true
		}
	}
	own := l.pool.Defaults.Lane
	if own == "" {
		own = l.pool.Lanes[len(l.pool.Lanes)-1].Name
	}
	names := func(t admission.TenantPolicy) bool { return t.Lane == lane }
	return own == lane || slices.ContainsFunc(l.pool.Overrides, names) || slices.ContainsFunc(slices.Collect(maps.Values(l.pool.Plans)), names)
}

// defaultSettings returns the settings of a tenant without an override.
func (l *linter) defaultSettings() admission.TenantPolicy {
	return l.pool.Settings(admission.TenantPolicy{})
}

func (l *linter) shares() {
	sum := int64(0)
	for i := range l.pool.Overrides {
		t := &l.pool.Overrides[i]
		at := fmt.Sprintf("%s.tenants.overrides[%d]", l.at, i)
		sum += preferred(l.pool.Settings(*t))
		l.caps(at, t)
	}
	l.caps(l.at+".tenants.defaults", &l.pool.Defaults)
	for _, name := range slices.Sorted(maps.Keys(l.pool.Plans)) {
		l.caps(l.at+".tenants.plans["+name+"]", new(l.pool.Plans[name]))
	}
	if l.pool.MaxActive > 0 && sum > l.pool.MaxActive {
		l.say(l.at+".tenants.overrides", fmt.Sprintf("preferred_active adds up to %d, but max_active is %d: not every entitlement can be met", sum, l.pool.MaxActive))
	}
}

func (l *linter) caps(at string, t *admission.TenantPolicy) {
	if l.pool.MaxActive > 0 && t.MaxActive > l.pool.MaxActive {
		l.say(at+".max_active", fmt.Sprintf("never reached: the pool's max_active is %d", l.pool.MaxActive))
	}
	if p := t.PreferredActive; p != nil && l.pool.MaxActive > 0 && *p > l.pool.MaxActive {
		l.say(at+".preferred_active", fmt.Sprintf("exceeds the pool's max_active of %d", l.pool.MaxActive))
	}
	for lane, n := range t.LaneMaxActive {
		if most := t.MaxActive; most > 0 && n > most {
			l.say(fmt.Sprintf("%s.lane_max_active[%s]", at, lane), fmt.Sprintf("never reached: the tenant's max_active is %d", most))
		}
	}
}
