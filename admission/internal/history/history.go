// Package history generates random histories for tests of package admission: a policy, then log
// entries that fit the state they are applied to. It uses only the engine's exported API.
//
//	g := history.New(t, history.All)
//	s := admission.New()
//	for e := g.First(g.Policy(t)); s.Index() < 50; e = g.Next(t, s, 6) {
//		g.Observe(s, e, s.Apply(e))
//	}
//
// Most operations are valid. Some name a pool, lane, category or permit that does not exist.
// Envoy rules, the keys of a Take and large costs are not generated.
package history

import (
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
)

// Features is a set of things that a history may use. A test leaves out what it cannot check.
type Features uint

// The features. Every history may use whatever is not listed here.
const (
	Meters           Features = 1 << iota // buckets with a meter, costs by meter and observed levels
	Windows                               // buckets that reset at calendar boundaries
	Keys                                  // KEY buckets
	BucketCategories                      // buckets that apply to some categories only
	Terms                                 // costs and deadlines of jobs
	Units                                 // fairness by cost or time
	Protect                               // fairness for callers that do not wait
	Allowances                            // more TENANT and one_shot buckets, so that work often waits for them
	Contention                            // one pool with few limits, where tenants compete for buckets
	Sliding                               // sliding buckets
	Holds                                 // max_hold, Revoke, failure codes and catch_up
	EntryKeys                             // locks, keys and order of jobs
	Concurrent                            // concurrent buckets
	Adaptive                              // concurrent buckets that learn their limit, and releases that report overload

	Plans           // plans, and tenants that change theirs
	Events          // event streams, Publish and consumers
	ScheduleOptions // request IDs, dedupe and rerun in a Schedule
	Updates         // UpdateTenant
	TenantOnly      // releases that must not affect other tenants
	Credits         // CreditBucket, and SetBillingPeriod
	InvalidPolicies // policy changes that fail validation
	LargePools      // pools of more than five slots
	LingerRewind    // the wall clock steps back while a lane may wait for a full batch, or by a whole window
	ManyBuckets     // 31 or 63 extra POOL buckets, so that the others get high indexes
	EarlierLevels   // a history that begins at the lowest feature level that is served, and is upgraded
	ClockJumps      // the wall clock jumps far and returns, and windows change their time zone
	Moves           // MovePool
	SpentGrants     // grants with an optional release
	NextRuns        // releases that snooze a job, or name its next run
	MinShares       // lanes with a min_share
	SharedReserves  // lanes with a min_share that leave tokens

	// All is every feature above.
	All Features = 1<<iota - 1
	// SharedCalls draws batch.shared. It is not in All, because most properties recount each permit's slot and tokens.
	SharedCalls = All + 1
	// Kinds draws worker_categories, and polls that name them. It is not in All, because most properties take a poll to ask
	// for whole lanes.
	Kinds = SharedCalls << 1
	// Deletions draws DeleteTenant. It is not in All, because most properties follow each job and event to its end.
	Deletions = Kinds << 1
	// Quotas is the set of features of which each history draws a subset,
	// so that one feature's refusals do not hide the others.
	Quotas = Meters | Windows | Keys | BucketCategories | Terms | Units | Protect | Allowances | Contention | Sliding | Holds | EntryKeys | Concurrent | Adaptive
)

// The names in a history. They are few, so that operations collide.
var (
	Pools   = []string{"p", "q"}
	Tenants = []string{"a", "b", "c", "d", "e"}
	Groups  = []string{"g", "h"}

	plans      = []string{"free", "pro", "team"}
	lanes      = []string{"high", "middle", "low"}
	categories = []string{"x", "y", "z"}
	buckets    = []string{"one", "two", "three", "four"}
	keyBuckets = []string{"five", "six"}
	meters     = []string{"in", "out"}
	tokyoDay   = admission.Calendar{Window: admission.WindowDay, TimeZone: "Asia/Tokyo"}
	entryKeys  = []string{"k0", "k1", "k2", "k3", "k4", "k5", "l0", "l1"}
)

// Generator draws one history.
type Generator struct {
	features Features
	level    admission.FeatureLevel // of the first log entry

	// The arguments of the draw in progress.
	t    *rapid.T
	s    *admission.State
	wall admission.Wall

	// ahead is how far the wall clock has jumped. The next jump undoes it.
	ahead time.Duration

	sent    []admission.Op
	tokens  []admission.Token // of all permits, oldest first
	claims  []admission.Claim
	waiters []admission.WaiterKey
	cursors []admission.DeadCursor
	// policies are all the policies that have taken effect.
	policies []admission.Policy
}

// New draws the feature level at which a history begins, and which of the allowed Quotas it uses.
func New(t *rapid.T, allowed Features) *Generator {
	g := &Generator{t: t, features: allowed &^ Quotas}
	g.level = admission.LatestLevel()
	if g.Uses(EarlierLevels) {
		g.level = pick(g, "level", g.level, g.level, g.level, admission.FloorLevel())
	}
	if allowed&Quotas == 0 || !g.oneIn(16, "many buckets") {
		g.features &^= ManyBuckets
	}
	if allowed&Quotas != 0 && !g.oneIn(5, "no quotas") {
		for f := Meters; f&Quotas != 0; f <<= 1 {
			if !g.oneIn(3, "without a quota feature") {
				g.features |= f & allowed
			}
		}
	}
	return g
}

// NewWith is like New, but the history always uses the required features.
func NewWith(t *rapid.T, allowed, required Features) *Generator {
	g := New(t, allowed)
	g.features |= required
	return g
}

// Uses reports whether this history may use any of the features.
func (g *Generator) Uses(f Features) bool { return g.features&f != 0 }

// First returns the log entry that sets the feature level and the policy of an empty state.
func (g *Generator) First(p admission.Policy) admission.Entry {
	const wall = 1_000_000 * admission.Wall(time.Second)
	return admission.Entry{Index: 1, T: 1, W: wall, Boundaries: g.Boundaries(wall), Ops: []admission.Op{
		admission.Upgrade{Level: g.level},
		admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision},
	}}
}

// Next draws the next log entry for s. It has up to most operations, and sometimes extra ones: one for Contention, a
// Renew for Holds, and an Upgrade. With Windows it carries the boundaries of all calendars, needed or not.
func (g *Generator) Next(t *rapid.T, s *admission.State, most int) admission.Entry {
	return rapid.Custom(func(t *rapid.T) printable {
		g.t, g.s = t, s
		e := g.tick()
		g.wall = e.W
		e.Ops = list(g, "ops", 0, most, g.op)
		if g.Uses(Contention) && g.oneIn(2, "one more") {
			e.Ops = append(e.Ops, g.op())
		}
		if g.sometimes(Holds, 4, "outlasts max_hold") {
			e.Ops = append(e.Ops, g.keepAll()...)
		}
		if g.oneIn(40, "upgrade") {
			e.Ops = append(e.Ops, admission.Upgrade{Level: min(s.FeatureLevel()+1, admission.LatestLevel())})
		}
		return printable{e}
	}).Draw(t, "entry").Entry
}

// Op draws one operation for s. kind must be one of the cases of opOf, such as "Acquire".
func (g *Generator) Op(t *rapid.T, s *admission.State, kind string) admission.Op {
	g.t, g.s = t, s
	_, g.wall = s.Now()
	return g.opOf(kind)
}

// Observe records the permits, waiters and cursors of a log entry that was just applied to s, so
// that later operations can name them.
func (g *Generator) Observe(s *admission.State, e admission.Entry, results []admission.Result) {
	for i, result := range results {
		switch r := result.(type) {
		case *admission.AcquireResult:
			g.observeAcquire(r)
		case *admission.LeaseShareResult:
			if r.Err == nil && r.Shed == nil {
				g.tokens = append(g.tokens, r.Permit.Token)
			}
		case *admission.NextDueResult:
			for _, c := range r.Claims {
				g.tokens, g.claims = append(g.tokens, c.Permit.Token), append(g.claims, c)
			}
		case *admission.DeadResult:
			if r.Next != (admission.DeadCursor{}) {
				g.cursors = append(g.cursors, r.Next)
			}
		case *admission.PolicyResult:
			if r.Changed {
				g.policies = append(g.policies, e.Ops[i].(admission.ApplyPolicy).Policy)
			}
		}
	}
	for _, end := range s.Ended() {
		g.waiters = slices.DeleteFunc(g.waiters, func(w admission.WaiterKey) bool { return w == end.Waiter })
		g.observeAcquire(end.Result)
	}
}

func (g *Generator) observeAcquire(r *admission.AcquireResult) {
	switch d := &r.Decision; {
	case r.Err != nil:
	case d.Waiter != admission.WaiterKey{}:
		g.waiters = append(g.waiters, d.Waiter)
	case d.Granted() && d.Permit.Token != admission.Token{}:
		g.tokens = append(g.tokens, d.Permit.Token)
	}
}

// tick draws the index, times and boundaries of the next log entry, without operations.
func (g *Generator) tick() admission.Entry {
	passed := g.span()
	if g.Uses(Contention) && !g.oneIn(6, "lull") {
		passed /= 50
	}
	if g.oneIn(30, "long") {
		passed = pick(g, "passed", 2*time.Minute, 5*time.Minute, 10*time.Minute, 11*time.Minute, time.Hour)
	}
	at, wall := g.s.Now()
	e := admission.Entry{Index: g.s.Index() + pick[uint64](g, "skip", 1, 1, 1, 2), T: at.Add(passed), W: wall.Add(passed)}
	if g.oneIn(16, "late") {
		e.T = e.T.Add(-pick(g, "late by", time.Second, g.span()))
	}
	if g.oneIn(12, "wall steps") {
		step := pick(g, "wall step", 3*time.Second, 4*time.Second, 20*time.Second, g.span(), g.span())
		if g.oneIn(2, "back") && (g.Uses(LingerRewind) || !g.mayLinger()) {
			step = -step
		}
		if g.Uses(Windows) && !g.Uses(LingerRewind) { // the reference model covers only steps back of less than a minute window
			step = max(step, -50*time.Second)
		}
		e.W = e.W.Add(step)
	}
	if g.Uses(ClockJumps) && g.oneIn(12, "wall jumps") {
		jump := -g.ahead
		if jump == 0 {
			jump = pick(g, "jump", 10*time.Minute, 100*time.Hour, -time.Hour)
		}
		e.W, g.ahead = e.W.Add(jump), g.ahead+jump
	}
	e.Boundaries = g.Boundaries(e.W)
	return e
}

// span draws a duration, mostly a round one so that it often ends exactly on a deadline.
func (g *Generator) span() time.Duration {
	const ms = time.Millisecond
	d := pick(g, "span", 0, 0, 0, 0, 0, 0, 1, ms, 50*ms, 50*ms, 100*ms, 300*ms, 300*ms, time.Second, time.Second, 3*time.Second, 10*time.Second)
	if g.oneIn(4, "multiple") {
		d *= time.Duration(g.number("times", 2, 12))
	}
	return d
}

// Boundaries returns the ends of the windows that contain w. The engine takes the ends from the log, so these windows
// can be short enough for a history to cross them.
func (g *Generator) Boundaries(w admission.Wall) []admission.Boundary {
	if !g.Uses(Windows) {
		return nil
	}
	const minute, hour, day = admission.Wall(5 * time.Second), admission.Wall(7 * time.Second), admission.Wall(3 * time.Minute)
	return []admission.Boundary{
		{Calendar: admission.Calendar{Window: admission.WindowMinute}, End: (w/minute + 1) * minute},
		{Calendar: admission.Calendar{Window: admission.WindowHour}, End: (w/hour + 1) * hour},
		{Calendar: admission.Calendar{Window: admission.WindowDay}, End: (w/day + 1) * day},
		{Calendar: tokyoDay, End: ((w+minute)/day+1)*day - minute},
	}
}

// mayLinger reports whether any lane may wait for a full batch. A draining lane has been removed from the policy but
// still has work, so earlier policies count too while anything drains.
func (g *Generator) mayLinger() bool {
	p, _, _ := g.s.Policy()
	lingers := func(l admission.LanePolicy) bool { return l.Batch.Linger > 0 }
	return anyLane(lingers, p) || (anyLane(lingers, g.policies...) && len(g.poolsWhere(func(h admission.PoolHealth) bool {
		return h.Draining || slices.ContainsFunc(h.Lanes, func(l admission.LaneHealth) bool { return l.Draining })
	})) > 0)
}

func anyLane(match func(admission.LanePolicy) bool, policies ...admission.Policy) bool {
	return slices.ContainsFunc(policies, func(p admission.Policy) bool {
		return slices.ContainsFunc(p.Pools, func(p admission.PoolPolicy) bool { return slices.ContainsFunc(p.Lanes, match) })
	})
}

// poolsWhere returns the names of the pools whose health matches.
func (g *Generator) poolsWhere(match func(admission.PoolHealth) bool) (names []string) {
	at, wall := g.s.Now()
	for _, h := range g.s.Health(at, wall, "") {
		if match(h) {
			names = append(names, h.Pool)
		}
	}
	return names
}
