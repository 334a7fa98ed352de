package admission

import (
	"iter"
	"slices"
	"strings"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A track is a separate set of fair queues within a lane, for work that takes from the same buckets. Each category
// that a bucket names has one, as has each set of meters that work can cost 0 of (see trackMeters). So work that
// lacks a bucket blocks nothing that does not need it. A category that workers may ask for has one too (see
// due_category.go). Tracks compete by their tags (see fair_tag.go) plus an offset.
//
// The offset rises while a track is idle or blocked, so that it cannot save up turns.
type track struct {
	lane *lane
	// name is the category. If free is not empty, a space and free are appended.
	name, category string
	// free lists, each with the amount 0, the meters in which the track's work costs nothing.
	free Amounts
	// takes are the POOL buckets that its work takes from.
	takes limit.Mask
	// inUse means that the current policy sends new work to this track.
	inUse bool
	// variants are the tracks of this category, indexed by the set of meters in which their work costs
	// nothing: bit i stands for meters[i]. Only the category's base track, whose free is empty, has them.
	meters   []string
	variants []*track
	// index is its index in pool.tracks.
	index   int
	classes [classCount]class
	// queued counts the sources in each class's fair queue, and depth the work in them plus the reported backlog
	// that no limit holds. dueDepth is the part of depth that is due jobs.
	queued          [classCount]int
	depth, dueDepth int64
	// held counts the held flows by reason, and open the other flows with demand by class.
	held [reasonCount]heldCount
	open [classCount]openCount
	// flows counts the registered flows.
	flows int
	// demand is the sum of queued, held and open. The track is in lane.busy unless it is 0.
	demand int64
	// kind stands for the tracks that the same workers serve. It is the base track of a worker category, or the default track.
	kind *track
	// shortCallAt is when a shared call of this kind last lacked jobs, or 0. fullCallsGo means that no bucket held any back
	// then; see noteShortCalls.
	shortCallAt Wall
	fullCallsGo bool
	aging       collection.Tree[flowAge]
	// categoryLease is the poll lease of the polls that name the category and no tenant. running counts the permits of
	// claimed jobs.
	categoryLease reserve.Lease
	running       int64
	// slotClaims is running without the riders of shared calls. Only reads use it.
	slotClaims int64
}

// addDemand adds n to the track's demand, and adds the track to lane.busy or removes it as needed.
func (tr *track) addDemand(n int64) {
	l, was := tr.lane, tr.demand
	tr.demand += n
	if was != 0 && tr.demand != 0 {
		return
	}
	if i, found := searchTrack(l.busy, tr.name); found {
		l.busy = slices.Delete(l.busy, i, i+1)
	} else {
		l.busy = slices.Insert(l.busy, i, tr)
	}
}

func searchTrack(sorted []*track, name string) (i int, found bool) {
	return slices.BinarySearchFunc(sorted, name, func(o *track, name string) int { return strings.Compare(o.name, name) })
}

func (tr *track) init(l *lane, name string) {
	category, free, _ := strings.Cut(name, " ")
	tr.lane, tr.name, tr.category, tr.free = l, name, category, Amounts(free)
	tr.kind, tr.aging = &l.track, collection.NewTree(flowAgeLess)
	for k := range classCount {
		c := &tr.classes[k]
		c.lane, c.kind = l, k
		fairqueue.Clear(&c.Queue)
	}
	i, _ := searchTrack(l.tracks, name)
	l.tracks = slices.Insert(l.tracks, i, tr)
}

// trackNamed returns the track with that name, or the lane's default track if there is none.
func (l *lane) trackNamed(name string) *track {
	if len(l.tracks) > 1 {
		if i, found := searchTrack(l.tracks, name); found {
			return l.tracks[i]
		}
	}
	return &l.track
}

// categoryTrack returns the track for new work of a category that takes from every meter.
func (l *lane) categoryTrack(category string) *track {
	if tr := l.trackNamed(category); tr.inUse || !l.pool.featureLevel.has(queuesFollowPolicy) {
		return tr
	}
	return &l.track
}

// trackFor returns the track for new work with that usage.
func (l *lane) trackFor(u *limit.Usage) *track {
	tr, free := l.categoryTrack(u.Category), 0
	for i, meter := range tr.meters {
		if n, ok := u.Costs.Get(meter); ok && n == 0 {
			free |= 1 << i
		}
	}
	if free == 0 {
		return tr
	}
	return tr.variants[free]
}

// addTrack returns the track with that name, creating it if needed.
func (l *lane) addTrack(name string) *track {
	tr := l.trackNamed(name)
	if tr.name != name {
		tr = &track{}
		tr.init(l, name)
	}
	return tr
}

// openTrack is addTrack for a change of policy. Unlike in a restore, a new track must then catch up with the
// lane's other tracks.
func (l *lane) openTrack(name string) *track {
	isNew := l.trackNamed(name).name != name
	tr := l.addTrack(name)
	if isNew && l.pool.featureLevel.has(queuesFollowPolicy) {
		tr.catchUp()
	}
	return tr
}

// catchUp starts a new track at its lane's virtual time. Work that moves to it would otherwise go first until
// it had had as many turns as the others.
func (tr *track) catchUp() {
	l := tr.lane
	for k := range classCount {
		if own := &l.classes[k]; len(l.tracks) == 2 { // a lane with one track does not keep its clocks
			l.clocks[k] = max(l.clocks[k], own.Shared(own.Floor()))
		}
		tr.classes[k].Delay(l.clocks[k])
	}
}

// configureTracks creates the tracks that the policy's buckets and worker_categories call for. A track that is no
// longer in use stays while it has flows.
func (p *pool) configureTracks(cfg *PoolPolicy) {
	p.bucketCategories, p.workerCategories = policy.BucketCategories(cfg), cfg.WorkerCategories
	for _, l := range p.lanes {
		for _, tr := range l.tracks {
			tr.inUse, tr.meters, tr.variants = false, nil, nil
		}
		l.track.use(cfg.Buckets)
	}
	for category := range NewNames(slices.AppendSeq(slices.Collect(p.bucketCategories.All()), p.workerCategories.All())).All() {
		p.categories[category].openTrack(category).use(cfg.Buckets)
	}
	for _, l := range p.lanes {
		l.tracks = slices.DeleteFunc(l.tracks, func(tr *track) bool { return !tr.inUse && tr.flows == 0 })
	}
	p.indexTracks()
}

// trackMeters bounds how many meters of one category get separate tracks for zero costs. Each such meter
// doubles the number of tracks.
const trackMeters = 4

// use puts a category's track in use, and creates its variants.
func (tr *track) use(buckets []BucketPolicy) {
	tr.inUse = true
	if !tr.lane.pool.featureLevel.has(zeroSkipsBucket) {
		return
	}
	for _, b := range buckets {
		applies := b.Categories == "" || b.Categories.Has(tr.category)
		if b.Meter != "" && !b.PerPermit && applies && len(tr.meters) < trackMeters && !slices.Contains(tr.meters, b.Meter) {
			tr.meters = append(tr.meters, b.Meter)
		}
	}
	tr.variants = []*track{tr}
	for set := 1; set < 1<<len(tr.meters); set++ {
		free := map[string]int64{}
		for i, meter := range tr.meters {
			if set&(1<<i) != 0 {
				free[meter] = 0
			}
		}
		variant := tr.lane.openTrack(tr.category + " " + string(NewAmounts(free)))
		variant.inUse, tr.variants = true, append(tr.variants, variant)
	}
}

// usedTracks counts a pool's tracks that have flows: all of them, and by index those that take from each POOL bucket.
type usedTracks struct {
	all    int
	takers []int
}

func (u *usedTracks) add(tr *track, n int) {
	u.all += n
	for i := range tr.takes.Indexes() {
		u.takers[i] += n
	}
}

// addFlows adds n to the track's flow count, and updates pool.used unless the track has been removed from the pool.
func (tr *track) addFlows(n int) {
	p, change := tr.lane.pool, min(tr.flows+n, 1)-min(tr.flows, 1)
	tr.flows += n
	if change != 0 && tr.index < len(p.tracks) && p.tracks[tr.index] == tr {
		p.used.add(tr, change)
	}
}

func (p *pool) indexTracks() {
	p.tracks, p.used = nil, usedTracks{takers: make([]int, p.buckets.Len(ScopePool))}
	for _, l := range p.lanes {
		for _, tr := range l.tracks {
			tr.index, tr.takes, p.tracks = len(p.tracks), p.buckets.TakenBy(tr.oneItem()), append(p.tracks, tr)
			tr.kind = l.trackNamed(tr.workerCategory())
			p.used.add(tr, min(tr.flows, 1))
		}
	}
}

// namedCategory returns the category if a bucket names it, and otherwise "". All categories that no bucket
// names are charged alike.
func (p *pool) namedCategory(category string) string {
	if p.buckets.NamesCategory(category) {
		return category
	}
	return ""
}

// oneItem returns the smallest usage of the track's work.
func (tr *track) oneItem() *limit.Usage {
	return &limit.Usage{Cost: 1, Category: tr.category, Costs: tr.free}
}

// sharedTime returns the lane's virtual time after a class was served. It does not advance past jobs that have a
// poll lease and were passed over only because their poll has not come yet. As within a track, those jobs keep
// their turns, up to savedTurns.
func (s *scheduler) sharedTime(served *class) int64 {
	now := served.Shared(served.Floor())
	held := now
	for i := range s.passed.ahead {
		if h := &s.passed.ahead[i]; h.in(served.lane, served.kind) && h.ready() && h.lease.WaitsForPool(s.t) {
			held = min(held, max(h.Tag, now-h.Flow.savedTurns(served.kind, h.lease, s.t)))
		}
	}
	return held
}

// advanceSiblings advances the offsets of the lane's other tracks after a class was served. Tracks that wait
// for the same bucket advance together, so that their tenants keep their order and share it by weight.
func (s *scheduler) advanceSiblings(served *class) {
	l, k := served.lane, served.kind
	back, lags := served.Back(l.clocks[k]), s.lagsIn(l, k)
	for _, tr := range l.tracks {
		c := &tr.classes[k]
		if c == served {
			continue
		}
		// A track with an empty fair queue only moves to where it will resume. Skipping the work below is a
		// shortcut that matters, because most of a large policy's tracks are idle.
		if tr.queued[k] == 0 {
			c.MoveBack(tr.resumesAt(l.clocks[k], back))
			continue
		}
		lag := int64(0)
		for i := range tr.takes.Indexes() {
			lag = max(lag, lags[i])
		}
		c.Delay(lag)
		// Jobs with a poll lease can stay first for a long time. The waiters behind them must still get their turn.
		passed := tr.waitsForPool(s.t) && tr.queued[k] > c.Len(fromJobs)
		c.KeepUp(&served.Queue, l.clocks[k], s.polledIn(tr) && !passed)
	}
}

// lagsIn returns, for each POOL bucket by index, how far the earliest head of the class that lacks the bucket's
// tokens, and has them set aside, lags behind the lane's virtual time.
func (s *scheduler) lagsIn(l *lane, k classKind) []int64 {
	lags := append(s.lags[:0], make([]int64, l.pool.buckets.Len(ScopePool))...)
	s.lags = lags
	for i := range s.passed.ahead {
		h := &s.passed.ahead[i]
		for bucket := range h.lacks.And(h.keeps).Indexes() {
			if lag := l.clocks[k] - h.Tag; h.in(l, k) && lag > lags[bucket] {
				lags[bucket] = lag
			}
		}
	}
	return lags
}

// resumesAt returns the shared tag at which a track with an empty fair queue resumes. Normally that is back, the
// back of the queue. But if a tenant's cap or a long permit (see fair_step_aside.go) keeps some of the track's
// work out of the queue, the track is not really idle. It then keeps one round of missed turns; otherwise that
// tenant would lose a turn with each grant to another track.
func (tr *track) resumesAt(sharedTime, back int64) int64 {
	if round := back - sharedTime; tr.held[TenantCap].all+tr.held[LaneCap].all+tr.held[PoolCap].all > 0 && tr.lane.pool.featureLevel.has(cappedWorkKeepsTurns) {
		return sharedTime - round
	}
	return back
}

// keepOrder keeps a tenant's work of one category first in, first out, although zero costs spread it over
// several tracks. After a grant, flows whose work is newer than the served flow's next work are moved behind
// the served flow.
func (s *scheduler) keepOrder(served *flow, k classKind) {
	if len(served.tenant.flows) == 1 || !s.featureLevel.has(zeroSkipsBucket) {
		return
	}
	s.updateLinger(served)
	next, ok := served.oldestPlace()
	for f := range served.tenant.flowsIn(served.lane) {
		if !ok || f.track.category != served.track.category || !f.queuedIn(k) {
			continue
		}
		if own, has := f.oldestPlace(); has && own.compare(next) > 0 {
			s.dequeueAll(f)
			c, row := f.class(k), s.writeFlow(f)
			f.granting, row.tags[k] = false, max(row.tags[k], c.Local(served.class(k).Shared(served.row.tags[k])))
			c.RaiseTop(row.tags[k])
		}
	}
}

// oldestPlace returns the earliest headPlace of the flow's sources, if any has work.
func (f *flow) oldestPlace() (oldest place, ok bool) {
	for src := range queuedSources {
		if (src == fromJobs && f.hasServableJobs()) || f.headWaiter(src) != nil {
			if at := f.headPlace(src); !ok || at.compare(oldest) < 0 {
				oldest, ok = at, true
			}
		}
	}
	return oldest, ok
}

// flowsIn yields the tenant's registered flows in a lane, at most one for each track.
func (t *tenant) flowsIn(l *lane) iter.Seq[*flow] {
	return func(yield func(*flow) bool) {
		for _, f := range t.flows {
			if f.lane == l && !yield(f) {
				return
			}
		}
	}
}

// addToTotal adds step to the tenant's total over all tracks of the lane, and returns the total. The total
// advances like a tag with every grant in any track, and advanceTag raises the served flow's tag to it, so a
// tenant gains nothing by using more tracks.
func (s *scheduler) addToTotal(f *flow, k classKind, step int64) int64 {
	total := f.lane.clocks[k]
	for own := range f.tenant.flowsIn(f.lane) {
		total = max(total, own.row.laneTags[k])
	}
	total = min(total+step, fairqueue.MaxTag)
	for own := range f.tenant.flowsIn(f.lane) {
		s.writeFlow(own).laneTags[k] = total
	}
	return total
}
