package laws

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

const (
	// The warm-up lets a full bucket drain, and the reserves and the fair order settle.
	warmUp   = 40 * time.Second
	measured = 160 * time.Second
	// backlog is how many requests or entries a queued stream keeps in the queue.
	backlog = 6
	// maxWait outlasts a run and its windows, so no waiter loses its place.
	maxWait = time.Hour
)

// service is how much of the scarce resource each stream received after the warm-up, by name: tokens, or
// seconds in a slot.
type service map[string]float64

// run plays a world's streams.
type run struct {
	*leader
	world  *world
	served service
	// slotTime is how many seconds of work each stream has started, in the warm-up too.
	slotTime service
	grants   int
	// queue has each stream's queued work, oldest first: request IDs, or the keys of due entries.
	queue map[*stream][]string
	sent  int
	spans spanCount
	value valueLedger
	// report, if set, fills in each release. grant is its entry in spans.
	report func(s *stream, grant *spending, op *admission.Release)
	// finish, if set, gets each release instead of the leader.
	finish func(*admission.Release)
}

// play runs a world to its end.
func (w *world) play() service {
	r := w.start()
	r.runUntil(warmUp + w.grace + measured)
	return r.served
}

func (w *world) start() *run {
	r := &run{leader: newLeader(w.trial, w.pool), world: w, served: service{}, queue: map[*stream][]string{}, spans: spanCount{}}
	r.slotTime = service{}
	r.onClaims = r.claimed
	for _, op := range w.polls {
		r.park(op, nil)
	}
	for _, p := range w.timerPolls {
		r.keepPolling(p)
	}
	for _, s := range w.steps {
		r.after(s.at, func() { s.do(r.leader) })
	}
	for _, s := range w.streams {
		if !s.queued() {
			r.after(s.from, func() { r.keepAsking(s, w.source(s.name)) })
			continue
		}
		for range w.backlogOf(s) {
			r.after(s.from, func() { r.enqueue(s) })
		}
	}
	return r
}

// backlogOf returns how much work a stream keeps queued. With protect, one log entry can serve a burst. A heavy
// tenant whose queue ran empty in it would not be queued work any more. A sliding bucket can get all of its
// tokens back at one instant.
func (w *world) backlogOf(s *stream) int64 {
	if s.backlog > 0 {
		return s.backlog
	}
	if w.slides() {
		return backlog + int64(w.batchSize(s))*capacity/w.tokens(s)
	}
	sharesTenant := w.anyStream(func(o *stream) bool { return o != s && o.tenant == s.tenant })
	switch {
	case !w.pool.Fairness.Protect || sharesTenant:
		return backlog
	case w.passesShortQueues(s):
		return backlog*w.weight(s.tenant) + capacity/2/w.tokens(s)
	}
	return backlog * w.weight(s.tenant)
}

// passesShortQueues reports whether a stream of a pool with protect is owed its share only if its queue costs more than
// the reserve. When another tenant's poll for one job has filled up, that tenant's jobs lose their set-aside, and waiters
// take what this stream's queue leaves. Each such grant moves the stream back in the fair order.
func (w *world) passesShortQueues(s *stream) bool {
	fillsUp := func(op admission.NextDue) bool { return op.MaxItems == 1 && op.Tenant != "" && op.Tenant != s.tenant }
	return s.mode == due && w.bucket() != nil && slices.ContainsFunc(w.polls, fillsUp) &&
		w.anyStream(func(o *stream) bool { return o.mode == wait && o.lane == s.lane })
}

func (s *stream) request(id string) *admission.Acquire {
	return &admission.Acquire{
		Pool: poolName, Tenant: s.tenant, Category: s.category, Cost: s.cost, Costs: admission.NewAmounts(s.costs),
		Keys: s.keys(), LockKey: s.lock, RateOnly: s.rateOnly, RequestID: id,
	}
}

func (s *stream) entry(key string) admission.JobSpec {
	entry := admission.JobSpec{Tenant: s.tenant, Key: key, Category: s.category, Route: s.route, Relative: true, Costs: admission.NewAmounts(s.costs)}
	if s.cost > 1 { // a lane with batches allows no cost
		entry.Cost = s.cost
	}
	if entry.LockKey, entry.Ordered = s.lock, s.ordered; s.keyed {
		entry.Keys = s.keys()
	}
	return entry
}

// enqueue adds one piece of work to a stream's backlog.
func (r *run) enqueue(s *stream) {
	r.sent++
	id := s.name + "/" + strconv.Itoa(r.sent)
	if s.mode == due {
		r.schedule(s, id)
		return
	}
	r.queue[s] = append(r.queue[s], id)
	op := s.request(id)
	op.MaxWait = maxWait
	r.acquire(op, func(result *admission.AcquireResult) {
		r.dequeue(s, id)
		if !result.Decision.Granted() {
			r.after(time.Second, func() { r.enqueue(s) })
			return
		}
		r.granted(s, result.Decision.Permit, 1)
		r.atOnce(func() { r.enqueue(s) })
	})
}

func (r *run) dequeue(s *stream, id string) {
	r.queue[s] = slices.DeleteFunc(r.queue[s], func(queued string) bool { return queued == id })
}

func (r *run) schedule(s *stream, key string) {
	r.queue[s] = append(r.queue[s], key)
	result := r.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{s.entry(key)}}).(*admission.ScheduleResult)
	r.must(result.Err)
	r.must(result.Jobs[0].Err)
	if result.Jobs[0].Status != admission.Scheduled {
		r.dequeue(s, key)
	}
}

// claimed starts the work of one poll's claims, and replaces them in the backlog.
func (r *run) claimed(claims []admission.Claim) {
	for i, c := range claims {
		name, _, _ := strings.Cut(c.Key, "/")
		s := r.world.streams[slices.IndexFunc(r.world.streams, func(s *stream) bool { return s.name == name })]
		if slices.Contains(r.queue[s], c.Key) { // not a retry
			r.dequeue(s, c.Key)
			r.atOnce(func() { r.enqueue(s) })
		}
		// A batch takes one slot, and one token of a bucket that charges permits.
		inBatch := c.Batch != 0 && slices.ContainsFunc(claims[:i], func(o admission.Claim) bool { return o.Batch == c.Batch })
		if inBatch && !r.world.chargesCost() {
			r.granted(s, c.Permit, 0)
		} else {
			r.granted(s, c.Permit, 1)
		}
	}
}

// granted counts some requests as served, and releases their permit when the work is done.
func (r *run) granted(s *stream, permit admission.Permit, requests float64) {
	grant := r.count(s, requests*r.world.use(s))
	if permit.State != admission.PermitLive {
		return
	}
	r.slotTime[s.name] += s.work.Seconds()
	r.holdValue(s)
	r.after(s.work, func() {
		op := release(permit.Token, s.outcome)
		op.Overloaded = true // see addAdaptiveSlots
		op.FailureCode = s.failureCode
		if r.report != nil {
			r.report(s, grant, op)
		}
		if r.finish != nil {
			r.finish(op)
			return
		}
		r.log(op)
	})
}

// count returns the grant's entry in spans, if the scarce bucket slides.
func (r *run) count(s *stream, amount float64) *spending {
	r.grants++
	if r.now >= warmUp+r.world.grace {
		r.served[s.name] += amount
	}
	if !r.world.slides() {
		r.spendValue(s, amount)
		return nil
	}
	if only := r.pool.Buckets[0].Categories; only != "" && !only.Has(s.category) {
		amount = 0
	}
	return r.checkSpan(s, int64(amount))
}

func (r *run) keepPolling(p timerPoll) {
	r.after(p.every, func() {
		p.op.Pool = poolName
		result := r.log(new(p.op)).(*admission.NextDueResult)
		r.must(result.Err)
		r.claimed(result.Claims)
		r.keepPolling(p)
	})
}

// keepAsking sends calls that do not wait, at random times, for half as much again as the pool has.
func (r *run) keepAsking(s *stream, random *rand.Rand) {
	switch s.mode {
	case try:
		r.acquire(s.request(""), func(result *admission.AcquireResult) {
			if result.Decision.Granted() {
				r.granted(s, result.Decision.Permit, 1)
			}
		})
	case take:
		r.take(s)
	case lease:
		r.lease(s)
	}
	meanGap := r.world.use(s) / r.world.rate(high) / 1.5 * float64(time.Second)
	r.after(time.Duration(2*meanGap*random.Float64()), func() { r.keepAsking(s, random) })
}

func (r *run) take(s *stream) {
	part := admission.TakePart{Tenant: s.tenant, Category: s.category, Buckets: []string{scarce}, Tokens: r.world.tokens(s)}
	op := &admission.Take{Pool: poolName, Parts: []admission.TakePart{part}}
	result, final := r.state.DecideTake(r.instant(), op)
	if !final {
		result = r.log(op).(*admission.TakeResult)
	}
	if r.must(result.Err); !result.Refused {
		r.count(s, float64(part.Tokens))
	}
}

// lease takes a token lease, and spends it all at once.
func (r *run) lease(s *stream) {
	op := &admission.LeaseShare{Pool: poolName, Tenant: s.tenant, Category: s.category, Tokens: s.cost, Node: admission.Node{ID: "n", Owned: 1, Total: 1}}
	if s.cost%2 == 0 { // as for Envoy
		op.Buckets = admission.NewNames([]string{scarce})
	}
	result, final := r.state.DecideLease(r.instant(), op)
	if !final {
		result = r.log(op).(*admission.LeaseShareResult)
	}
	if r.must(result.Err); result.Shed == nil {
		r.count(s, float64(result.Tokens))
		spent := release(result.Permit.Token, admission.OutcomeDone)
		spent.ActualCost = result.Tokens
		r.log(spent)
	}
}
