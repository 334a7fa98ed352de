package laws

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// A world's scarce resource is either the bucket "scarce" or the pool's slots.
const (
	scarce   = "scarce"
	capacity = 40
	refill   = 5 // per second
	slots    = 6
)

const high, low = "high", "low"

// Streams use their lane's first two categories. The third is for work that a law singles out.
var categories = map[string][]string{high: {"a", "b", "x"}, low: {"c", "d", "y"}}

// unusedCategory is in the policy, and in no request.
const unusedCategory = "z"

// mode is how a stream asks.
type mode string

const (
	wait  mode = "queued Acquires"
	due   mode = "due entries"
	try   mode = "Acquires that do not wait"
	take  mode = "Takes"
	lease mode = "token shares"
)

// stream is work of one tenant that always wants more than the pool has.
type stream struct {
	name, tenant   string
	lane, category string
	mode           mode
	cost           int64
	costs          map[string]int64
	// user and host are its values of the keys with those names. Only all_tenants buckets read "host".
	user, host, lock, route string
	rateOnly                bool
	// keyed gives its due entries the key too. ordered applies to those with a lock.
	keyed, ordered bool
	// calledOnce means that an Acquire like its work comes before the run, whatever its mode.
	calledOnce bool
	// backlog, if set, is how much work it keeps queued, instead of what backlogOf derives.
	backlog int64
	// It starts at from. Each permit is held for work, and then released with outcome.
	from, work time.Duration
	outcome    admission.Outcome
	// failureCode goes with an outcome other than DONE.
	failureCode string
}

func (s *stream) queued() bool { return s.mode == wait || s.mode == due }

// step is something that happens once in a run.
type step struct {
	at   time.Duration
	what string
	do   func(*leader)
}

type world struct {
	*trial
	pool       admission.PoolPolicy
	streams    []*stream
	polls      []admission.NextDue
	timerPolls []timerPoll
	steps      []step
	// sharesSlots means that the scarce slots are those of one value of a concurrent all_tenants bucket.
	sharesSlots bool
	// grace lengthens the warm-up of play.
	grace time.Duration
}

// timerPoll is a NextDue that does not wait, and is sent at a fixed interval.
type timerPoll struct {
	op    admission.NextDue
	every time.Duration
}

// drawWorld returns a pool whose tokens or slots are scarce.
func drawWorld(t *trial) *world {
	if t.IntN(4) > 0 {
		w := drawTokenWorld(t, admission.ScopePool)
		t.option(scarceValue, 3, func(*rand.Rand) { w.shareValue() })
		return w
	}
	w := emptyWorld(t)
	w.pool.MaxActive = slots
	return w
}

// drawTokenWorld returns a pool with a scarce bucket of this scope.
func drawTokenWorld(t *trial, scope admission.Scope) *world {
	b := admission.BucketPolicy{Name: scarce, Scope: scope, Capacity: capacity, Refill: refill, Period: time.Second}
	if scope == admission.ScopeKey {
		b.Key = "user"
	}
	switch t.IntN(6) {
	case 0:
		b.Meter = "input"
	case 1:
		b.PerPermit = true
	}
	t.option("the scarce bucket names categories", 5, func(*rand.Rand) {
		b.Categories = admission.NewNames(slices.Concat(categories[high], categories[low]))
	})
	t.option("the scarce bucket slides", 4, func(*rand.Rand) { b.Refill, b.Period, b.Sliding = 0, capacity/refill*time.Second, true })
	w := emptyWorld(t)
	w.pool.Buckets = []admission.BucketPolicy{b}
	return w
}

func emptyWorld(t *trial) *world {
	pool := admission.PoolPolicy{Name: poolName, Lanes: []admission.LanePolicy{{Name: high}, {Name: low}}, Categories: map[string]string{unusedCategory: low}}
	for lane, names := range categories {
		for _, name := range names {
			pool.Categories[name] = lane
		}
	}
	return &world{trial: t, pool: pool}
}

// bucket returns the scarce bucket, or nil if slots are scarce.
func (w *world) bucket() *admission.BucketPolicy {
	if len(w.pool.Buckets) == 0 || w.pool.Buckets[0].Name != scarce {
		return nil
	}
	return &w.pool.Buckets[0]
}

func (w *world) lane(name string) *admission.LanePolicy {
	return &w.pool.Lanes[slices.IndexFunc(w.pool.Lanes, func(l admission.LanePolicy) bool { return l.Name == name })]
}

// override returns a tenant's override, which it adds if there is none.
func (w *world) override(tenant string) *admission.TenantPolicy {
	i := slices.IndexFunc(w.pool.Overrides, func(o admission.TenantPolicy) bool { return o.ID == tenant })
	if i < 0 {
		i, w.pool.Overrides = len(w.pool.Overrides), append(w.pool.Overrides, admission.TenantPolicy{ID: tenant})
	}
	return &w.pool.Overrides[i]
}

func (w *world) weight(tenant string) int64 {
	for _, o := range w.pool.Overrides {
		if o.ID == tenant {
			return cmp.Or(o.Weight, w.pool.Defaults.Weight, 1)
		}
	}
	return cmp.Or(w.pool.Defaults.Weight, 1)
}

func (w *world) anyStream(that func(*stream) bool) bool { return slices.ContainsFunc(w.streams, that) }

// The sizes of requests, in tokens. Two runs differ by a few requests, so comparisons use small ones.
var (
	smallSizes = []int64{1, 1, 1, 3, 8}
	allSizes   = []int64{1, 1, 3, 8, capacity * 3 / 4, capacity}
)

// queuedModes are the ways to ask that keep a place in the queue.
var queuedModes = []mode{wait, due}

// allModes returns every way to ask for the scarce resource.
func (w *world) allModes() []mode {
	modes := []mode{wait, wait, due, due, try}
	if b := w.bucket(); b != nil && !b.PerPermit && !b.AllTenants { // no Envoy rule may name an all_tenants bucket
		modes = append(modes, take)
	}
	return modes
}

// addStream draws a stream of a tenant with the same name.
func (w *world) addStream(name, lane string, modes []mode, sizes []int64) *stream {
	s := &stream{
		name: name, tenant: name, lane: lane, category: categories[lane][w.IntN(2)], user: name,
		mode: pick(w, modes...), cost: pick(w, sizes...), work: time.Second, outcome: admission.OutcomeDone,
		from: time.Second + time.Duration(w.IntN(3000))*time.Millisecond,
	}
	switch b := w.bucket(); {
	case b == nil:
		s.work = pick(w, time.Second/2, time.Second, 2*time.Second)
	case b.Meter != "":
		s.costs, s.cost = map[string]int64{b.Meter: s.cost}, pick(w, smallSizes...)
	}
	s.keyed = w.bucket() != nil && w.bucket().Scope == admission.ScopeKey
	if w.sharesValue() {
		s.host = busyHost
	}
	w.streams = append(w.streams, s)
	return s
}

// addCrowd draws up to three tenants that compete in one lane, and returns their streams.
func (w *world) addCrowd(lane string, modes []mode, sizes []int64) (crowd []*stream) {
	for _, name := range []string{"ann", "bob", "cat"}[:1+w.IntN(3)] {
		crowd = append(crowd, w.addStream(name, lane, modes, sizes))
	}
	return crowd
}

// addFiller caps the slots of a stream's tenant, and adds a stream of that tenant in a lane's third category.
func (w *world) addFiller(of *stream, lane string, modes []mode) *stream {
	w.addCap(of.tenant)
	s := w.addStream("filler", lane, modes, smallSizes)
	s.tenant, s.category, s.work = of.tenant, categories[lane][2], time.Second
	return s
}

// addCap gives a tenant one or two slots in all lanes together.
func (w *world) addCap(tenant string) {
	if most := pick[int64](w, 1, 2); w.IntN(3) > 0 {
		w.override(tenant).MaxActive = most
	} else {
		w.override(tenant).LaneMaxActive = map[string]int64{high: most}
	}
}

// capped reports whether a law has capped a tenant's slots.
func (w *world) capped(tenant string) bool {
	o := w.override(tenant)
	return o.MaxActive > 0 || o.LaneMaxActive[high] > 0
}

// addPolls draws polls that, between them, ask for the due entries of these streams.
func (w *world) addPolls(streams []*stream, filters ...string) {
	filter, items := pick(w, filters...), pick(w, 1, 1, 4)
	var seen []string
	for _, s := range streams {
		op := admission.NextDue{MaxItems: items}
		switch filter {
		case "lane":
			op.Lanes, op.WorkerID = []string{s.lane}, s.lane
		case "tenant":
			op.Tenant, op.WorkerID = s.tenant, s.tenant
		}
		if s.mode == due && !slices.Contains(seen, op.WorkerID) {
			seen, w.polls = append(seen, op.WorkerID), append(w.polls, op)
		}
	}
}

// anyFilter lists the filters of addPolls.
var anyFilter = []string{"none", "lane", "tenant"}

// without returns the same world without one stream.
func (w *world) without(s *stream) *world {
	other := *w
	other.streams = slices.DeleteFunc(slices.Clone(w.streams), func(o *stream) bool { return o == s })
	return &other
}
