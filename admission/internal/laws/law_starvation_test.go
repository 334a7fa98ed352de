package laws

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// Queued work that fits the capacity of its limits gets its weighted share, whatever its size and however
// others ask.
func TestNoStarvation(t *testing.T) { checkLaw(t, 40, noStarvation) }

// A tenant with small jobs keeps its turn beside one with large jobs, when each has its own poll and waiters take
// the tokens that protect leaves over.
func TestSmallPolledJobsKeepTheirTurn(t *testing.T) {
	w := protectedWorld()
	small := w.addStream("small", low, []mode{due}, []int64{1})
	w.addStream("large", low, []mode{due}, []int64{8})
	w.addStream("ann", low, []mode{wait}, []int64{1})
	w.addStream("bob", low, []mode{wait}, []int64{1})
	w.polls = []admission.NextDue{{MaxItems: 1, Tenant: "small"}, {MaxItems: 1, Tenant: "large"}}
	wantShare(t, w, small)
}

// The same holds when one poll serves both tenants, and only the first of their entries has its cost set aside.
func TestSmallJobsKeepTheirTurnInOnePoll(t *testing.T) {
	w := protectedWorld()
	small := w.addStream("small", low, []mode{due}, []int64{1})
	w.addStream("large", low, []mode{due}, []int64{3}).category = small.category
	w.addStream("ann", low, []mode{wait}, []int64{1})
	w.addStream("bob", low, []mode{wait}, []int64{1})
	w.polls = []admission.NextDue{{MaxItems: 1}}
	wantShare(t, w, small)
}

// A tenant with a short queue can lose its whole share to waiters if its poll is for one job; see passesShortQueues. Each
// remedy that the reference names restores it.
func TestRemediesForOneJobPolls(t *testing.T) {
	for name, remedy := range map[string]func(w *world, heavy *stream){
		"polls for two jobs":    func(w *world, _ *stream) { w.polls[0].MaxItems, w.polls[1].MaxItems = 2, 2 },
		"a poll for any tenant": func(w *world, _ *stream) { w.polls = []admission.NextDue{{MaxItems: 1}} },
		"a long queue":          func(_ *world, heavy *stream) { heavy.backlog = capacity/2 + backlog },
	} {
		t.Run(name, func(t *testing.T) {
			w, heavy := oneJobPollsWorld()
			remedy(w, heavy)
			wantShare(t, w, heavy)
		})
	}
}

// oneJobPollsWorld has waiters, and two tenants whose workers poll for one job. The heavy one has a short queue.
func oneJobPollsWorld() (w *world, heavy *stream) {
	w = protectedWorld()
	w.override("heavy").Weight = 10
	heavy = w.addStream("heavy", high, []mode{due}, []int64{1})
	light := w.addStream("light", high, []mode{due}, []int64{1})
	ann := w.addStream("ann", high, []mode{wait}, []int64{1})
	bob := w.addStream("bob", high, []mode{wait}, []int64{1})
	light.from, heavy.from, ann.from, bob.from = 619*time.Millisecond, 2037*time.Millisecond, 3698*time.Millisecond, 3915*time.Millisecond
	light.category, ann.category, bob.category = heavy.category, heavy.category, heavy.category
	heavy.backlog = backlog
	w.polls = []admission.NextDue{{MaxItems: 1, Tenant: "light"}, {MaxItems: 1, Tenant: "heavy"}}
	return w, heavy
}

// Waiters take only cycleLimitLoss from entries that have reached a poll's cycle limit.
func TestCycleLimitKeepsShares(t *testing.T) {
	w := protectedWorld()
	w.lane(high).TenantCycleLimit = 1
	w.addStream("light", high, []mode{due}, []int64{1})
	for _, name := range []string{"ann", "bob", "cat"} {
		w.override(name).Weight = 3
	}
	ann := w.addStream("ann", high, []mode{due}, []int64{1})
	w.addStream("bob", high, []mode{due}, []int64{1})
	w.addStream("cat", high, []mode{wait}, []int64{1})
	w.polls = []admission.NextDue{{MaxItems: 4}}
	wantShare(t, w, ann)
}

// At a cycle limit of 1, a tenant with small jobs that arrives last still gets one for each job of another tenant.
func TestCycleLimitCountsJobsUnderProtect(t *testing.T) {
	w := protectedWorld()
	w.pool.Fairness.Unit, w.lane(high).TenantCycleLimit = admission.UnitCost, 1
	small := w.addStream("small", high, []mode{due}, []int64{1})
	small.from = 2 * time.Second
	for _, name := range []string{"ann", "bob"} {
		large := w.addStream(name, high, []mode{due}, []int64{8})
		large.category, large.from = small.category, 0
	}
	w.polls = []admission.NextDue{{MaxItems: 4}}
	if got := w.play(); got["small"] < got["ann"]/8 {
		t.Errorf("the tenants got the tokens %v", got)
	}
}

// A tenant that is owed nearly all tokens loses a round of turns each time that its lower lane fills its cap.
func TestAFilledCapCostsOneRound(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.MaxActive, w.pool.Fairness.Unit = manySlots, admission.UnitTime
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.bucket().Categories = admission.NewNames(categories[high][:2])
	first := w.addStream("first", high, []mode{due}, []int64{8})
	ann := w.addStream("ann", high, []mode{wait}, []int64{8})
	bob := w.addStream("bob", high, []mode{due}, []int64{1})
	filler := w.addFiller(first, low, []mode{due})
	first.work = 10 * time.Millisecond
	first.from, ann.from, bob.from, filler.from = 2*time.Second, 4*time.Second, time.Second, 2*time.Second
	w.override(first.tenant).MaxActive = 1
	w.polls = []admission.NextDue{{MaxItems: 4}}

	between := w.returnFromCap(first, []*stream{first, ann, bob}) + filler.work.Seconds()
	if grants, owed := w.play()[first.name]/w.use(first), measured.Seconds()/between; grants < owed {
		t.Errorf("first got %.0f grants, and is owed at least %.1f", grants, owed)
	}
}

// protectedWorld has one POOL bucket under protect, and no streams yet.
func protectedWorld() *world {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.pool.Fairness.Protect = true
	return w
}

// wantShare plays a world, and requires that a stream gets its share.
func wantShare(t *testing.T, w *world, s *stream) {
	t.Helper()
	share := w.share(s, w.streams)
	if got, owed := w.play()[s.name], share*w.supply(s.lane)-w.slack(s, share); got < owed {
		t.Errorf("%s got %.0f, and is owed at least %.0f", s.name, got, owed)
	}
}

func noStarvation(t *trial) error {
	switch t.IntN(8) {
	case 0, 1:
		return noStarvationWithinTenant(t)
	case 2:
		return noStarvationUnderCap(t)
	case 3:
		return pick(t, noStarvationBetweenPolls, noStarvationBetweenPolls, noStarvationWithBusyWorker)(t)
	}
	w, lane := drawWorld(t), pick(t, high, low)
	first := w.addStream("first", lane, queuedModes, allSizes)
	w.addCrowd(lane, w.allModes(), pick(t, smallSizes, allSizes))
	w.addSidecar(lane)
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	t.kind = fmt.Sprintf("%s, %s", w.resource(), first.mode)

	served := w.play()
	t.note("served  %v", served)
	for _, s := range w.streams {
		share := w.share(s, w.streams)
		owed := share*w.supply(lane) - w.slack(s, share)
		if s.queued() && served[s.name] < owed {
			return fmt.Errorf("%s got %.0f, and is owed at least %.0f for its share of %.2f", s.name, served[s.name], owed, share)
		}
	}
	return nil
}

// noStarvationWithinTenant has two streams of one tenant share a TENANT or KEY bucket. No weights apply.
// Whether they take turns or go in order of arrival, a stream is served once in each pass over the backlog.
func noStarvationWithinTenant(t *trial) error {
	w, lane := drawSharedOwnWorld(t)
	w.noteWorld()

	served := w.play()
	t.note("served  %v", served)
	for i, s := range w.streams {
		other := w.streams[1-i]
		// A stream that fails has its retries queued too, which doubles its backlog.
		share := w.use(s) / (w.use(s) + 2*float64(w.backlogOf(other))*w.use(other))
		if owed := share*w.supply(lane) - w.slack(s, share); s.queued() && served[s.name] < owed {
			return fmt.Errorf("%s got %.0f, and is owed at least %.0f", s.name, served[s.name], owed)
		}
	}
	return nil
}

// drawSharedOwnWorld returns a world in which large and small work of one tenant share a TENANT or KEY bucket.
func drawSharedOwnWorld(t *trial) (*world, string) {
	w, lane := drawTokenWorld(t, pick(t, admission.ScopeTenant, admission.ScopeKey)), pick(t, high, low)
	otherModes := w.allModes()
	if w.bucket().Scope == admission.ScopeKey { // which does not charge a Take's tenant
		otherModes = []mode{wait, due, try}
	}
	large := w.addStream("large", lane, queuedModes, []int64{8, capacity / 2, capacity})
	small := w.addStream("small", lane, otherModes, smallSizes)
	small.tenant, small.user = large.tenant, large.user
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	t.kind = fmt.Sprintf("%s, %s against %s", w.resource(), large.mode, small.mode)
	return w, lane
}

// noStarvationUnderCap has a tenant whose work in a lower lane needs none of the scarce tokens, and would take
// every slot under the tenant's cap.
func noStarvationUnderCap(t *trial) error {
	w := drawTokenWorld(t, admission.ScopePool)
	w.bucket().Categories = admission.NewNames(categories[high][:2])
	first := w.addStream("first", high, queuedModes, allSizes)
	first.work = 10 * time.Millisecond
	rivals := append(w.addCrowd(high, w.allModes(), smallSizes), first)
	filler := w.addFiller(first, low, []mode{wait, due, try})
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	t.kind = fmt.Sprintf("%s under a cap, %s", w.resource(), first.mode)

	// The cap itself can cost it turns, when the others are served in bursts.
	alone, served := w.without(filler).play(), w.play()
	t.note("served  %v without the filler, %v with it", alone, served)
	share := w.share(first, rivals)
	// It keeps a slot only once it is late, so each of its grants can wait for one job of the filler.
	fair := measured.Seconds() * w.use(first) / min(share*w.supply(high), alone[first.name])
	between := max(fair, w.returnFromCap(first, rivals)) + filler.work.Seconds()
	if owed := measured.Seconds()/between*w.use(first) - w.slack(first, share); served[first.name] < owed {
		return fmt.Errorf("first got %.0f, and is owed at least %.0f for its share of %.2f", served[first.name], owed, share)
	}
	return nil
}

// returnFromCap returns the seconds of refill that one grant can take when its tenant's cap fills meanwhile. The
// tokens that were set aside go to others, and the stream returns to the back of the fair queue, whatever its share.
// rivals include it.
func (w *world) returnFromCap(s *stream, rivals []*stream) float64 {
	tokens := w.use(s)
	for _, rival := range rivals {
		tokens += w.use(rival)
	}
	return measured.Seconds() * tokens / w.supply(s.lane)
}

// noStarvationBetweenPolls has a worker that polls on a timer, for a tenant whose Acquires would take every slot
// under its cap. In the same lane, an entry is served once in each pass over their backlog.
func noStarvationBetweenPolls(t *trial) error {
	w, interval := emptyWorld(t), pick(t, time.Second, 5*time.Second)
	w.pool.MaxActive = slots
	first := w.addStream("first", high, []mode{due}, smallSizes)
	first.work = 10 * time.Millisecond
	filler := w.addFiller(first, pick(t, high, low), []mode{wait, try})
	w.timerPolls = []timerPoll{{admission.NextDue{MaxItems: 1, Tenant: pick(t, "", first.tenant)}, interval}}
	w.addFeatures()
	w.noteWorld()
	t.kind = fmt.Sprintf("a poll on a timer under a cap, against %s", filler.mode)

	served := w.play()
	t.note("served  %v", served)
	round := interval
	if filler.lane == first.lane {
		round = 2*interval + (backlog+1)*filler.work // every other poll finds the cap, and has room left
	}
	if claims, owed := served[first.name]/w.use(first), float64(measured/round)-turns; claims < owed {
		return fmt.Errorf("first got %.0f claims, and is owed at least %.0f", claims, owed)
	}
	return nil
}

// noStarvationWithBusyWorker has one worker that takes a job of the high lane whenever it has finished one, and a
// tenant whose low lane would take every slot under its cap.
func noStarvationWithBusyWorker(t *trial) error {
	w, work := emptyWorld(t), pick(t, 3*time.Second, 10*time.Second)
	w.pool.MaxActive = slots
	first := w.addStream("first", high, []mode{due}, smallSizes)
	rivals := append(w.addCrowd(high, []mode{due}, smallSizes), first)
	for _, s := range rivals {
		s.work = work
	}
	filler := w.addFiller(first, low, []mode{wait, try})
	w.timerPolls = []timerPoll{{admission.NextDue{MaxItems: 1}, work + time.Millisecond}}
	w.noteWorld()
	t.kind = fmt.Sprintf("a busy worker under a cap, against %s", filler.mode)

	served := w.play()
	t.note("served  %v", served)
	if claims, owed := served[first.name]/w.use(first), float64(measured/work)/float64(len(rivals))-2; claims < owed {
		return fmt.Errorf("first got %.0f claims, and is owed at least %.1f", claims, owed)
	}
	return nil
}
