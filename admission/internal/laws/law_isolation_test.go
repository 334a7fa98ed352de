package laws

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// Beside a tenant whose work fails in any way, a quiet tenant's work runs once, and waits no longer than beside a healthy
// tenant with an endless backlog. docs/reference/scheduling.md lists the exceptions.
func TestFailuresStayWithTheirTenant(t *testing.T) {
	checkLaw(t, 4*len(failureKinds), failuresStayWithTheirTenant)
}

// The work that is in flight soon has all of the bucket's tokens, and gets each refund first unless it pays for its grants.
func TestWorkThatIsHandedBackLeavesTokensForOthers(t *testing.T) {
	refilling := admission.BucketPolicy{Capacity: capacity, Refill: refill, Period: time.Second}
	sliding := admission.BucketPolicy{Capacity: capacity, Sliding: true, Period: capacity / refill * time.Second}
	minute := admission.BucketPolicy{Capacity: 60 * refill, Calendar: admission.Calendar{Window: admission.WindowMinute}}
	const twoTokens = 2 * time.Second / refill
	for name, test := range map[string]struct {
		bucket    admission.BucketPolicy
		fails     failure
		quietLane string
		most      time.Duration
	}{
		"min_share":                      {refilling, handBack, high, twoTokens},
		"min_share, done for 0":          {refilling, free, high, twoTokens},
		"min_share, sliding":             {sliding, handBack, high, 2 * time.Second},
		"min_share, sliding, done for 0": {sliding, free, high, 2 * time.Second},
		"min_share, MINUTE, done for 0":  {minute, free, high, 2 * time.Second},
		"protect":                        {refilling, handBack, low, twoTokens},
	} {
		t.Run(name, func(t *testing.T) {
			w := &neighbours{world: emptyWorld(newTrial(1, nil))}
			test.bucket.Name, test.bucket.Scope = scarce, admission.ScopePool
			w.pool.Buckets = []admission.BucketPolicy{test.bucket}
			w.noisy = w.addStream("noisy", low, []mode{wait}, []int64{1})
			w.quiet = w.addStream("quiet", test.quietLane, []mode{due}, []int64{1})
			w.polls = []admission.NextDue{{MaxItems: 1}}
			if w.pool.Fairness.Protect = test.quietLane == low; !w.pool.Fairness.Protect {
				w.lane(low).MinShare = 30
			}
			if got, err := w.longestWait(test.fails); err != nil || got > test.most {
				t.Errorf("the quiet tenant waited %v, want at most %v: %v", got, test.most, err)
			}
		})
	}
}

// neighbourTime is the length of a run. It outlasts the steps that features add.
const neighbourTime = 2 * time.Minute

// neighbours is a world with a noisy tenant that always has a backlog, and a quiet one that has one piece of work at a time.
type neighbours struct {
	*world
	noisy, quiet *stream
}

func failuresStayWithTheirTenant(t *trial) error {
	fails := failureKinds[t.seed%uint64(len(failureKinds))]
	w := drawNeighbours(t, fails)
	healthy, err := w.longestWait(failure{})
	if err != nil {
		return fmt.Errorf("beside a healthy tenant: %w", err)
	}
	got, err := w.longestWait(fails)
	if err != nil {
		return err
	}
	t.note("waited  up to %v beside the healthy tenant, and %v beside the failing one", healthy, got)
	if most := w.longestAllowed(fails, healthy); got > most {
		return fmt.Errorf("the quiet tenant waited %v, want at most %v", got, most)
	}
	return nil
}

func drawNeighbours(t *trial, fails failure) *neighbours {
	w := &neighbours{world: drawWorld(t)}
	lanes := pick(t, [2]string{high, high}, [2]string{low, low}, [2]string{low, high})
	if fails.pausesPool { // which stops the failing lane and those below it
		lanes = [2]string{low, high}
	}
	w.noisy = w.addStream("noisy", lanes[0], []mode{due, due, wait}, smallSizes)
	w.quiet = w.addStream("quiet", lanes[1], []mode{due, due, wait}, smallSizes)
	if fails.holdsSlots && w.bucket() == nil {
		w.override(w.noisy.tenant).MaxActive = slots / 2
	}
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noisy.outcome, w.noisy.failureCode = admission.OutcomeDone, "" // the failure decides them
	if fails.bucket.Name != "" {
		w.pool.Buckets = append(w.pool.Buckets, fails.bucket)
	}
	if fails.entries > 0 {
		w.pool.Limits.Entries, w.pool.Limits.EntriesPerTenant = fails.entries, 0
	}
	t.option("a short max_hold", 3, func(*rand.Rand) { w.pool.MaxHold = 10 * time.Second })
	t.kind = fails.name
	w.noteWorld()
	return w
}

// longestAllowed returns how long the quiet tenant may wait beside the failing one. Besides one turn, it allows for
// things that an endless backlog spares the quiet tenant, and that any neighbour's break brings back.
func (w *neighbours) longestAllowed(fails failure, healthy time.Duration) time.Duration {
	most := healthy + w.oneTurn()
	if fails.pausesTenant && w.pool.Fairness.Protect && w.bucket() != nil && !w.slides() {
		most += capacity / 2 / refill * time.Second // after its pause, the neighbour takes the half that protect has kept for it
	}
	if (fails.pausesTenant || fails.pausesPool) && w.slides() {
		most = max(most, w.bucket().Period) // the bucket fills during the pause, and the neighbour then empties it in one burst
	}
	if batch := w.lane(w.quiet.lane).Batch; batch.Shared && w.quiet.mode == due {
		most = max(most, batch.Linger) // nobody else fills its call
	}
	return most
}

// oneTurn is how long one grant to the noisy tenant uses the scarce resource. The quiet tenant's work meets each run at
// another point of such a turn, so the longest waits of two runs can differ by that much.
func (w *neighbours) oneTurn() time.Duration {
	if w.bucket() == nil {
		return w.noisy.work
	}
	return time.Duration(w.use(w.noisy) * w.batchSize(w.noisy) / refill * float64(time.Second))
}

// neighbourRun plays the noisy stream as any run does, and keeps the books of the quiet one.
type neighbourRun struct {
	*run
	noisy, quiet *stream
	// keys has the job of each of the noisy tenant's claims.
	keys map[admission.Token]string
	gaps *rand.Rand
	// waiting names the quiet tenant's work that has not started, if there is any, and since is when it was sent.
	waiting        string
	since, longest time.Duration
	err            error
}

// longestWait plays the world, and returns the longest time for which the quiet tenant's work waited.
func (w *neighbours) longestWait(fails failure) (time.Duration, error) {
	r := &neighbourRun{run: w.without(w.quiet).start(), noisy: w.noisy, quiet: w.quiet, keys: map[admission.Token]string{}, gaps: w.source("gaps")}
	r.onClaims = r.splitClaims
	if fails.end != nil {
		r.report = func(s *stream, grant *spending, _ *admission.Release) {
			if s == w.noisy && grant != nil && fails.refunds != nil && fails.refunds(w.bucket()) {
				grant.tokens = 0
			}
		}
		r.finish = func(op *admission.Release) { fails.end(r, op) }
	}
	for at := w.noisy.from + time.Second; fails.eachSecond != nil && at < neighbourTime; at += time.Second {
		r.after(at, func() { fails.eachSecond(r) })
	}
	// The worst moment is just after the neighbour has taken all that an idle pool had.
	r.after(w.noisy.from+time.Millisecond, r.sendQuiet)
	r.runUntil(neighbourTime)
	if r.waiting != "" {
		r.longest = max(r.longest, r.now-r.since)
	}
	return r.longest, r.err
}

func (r *neighbourRun) fail(format string, args ...any) {
	r.err = cmp.Or(r.err, fmt.Errorf("at %v, %s", r.now, fmt.Sprintf(format, args...)))
}

func (r *neighbourRun) sendQuiet() {
	r.sent++
	id := fmt.Sprint("quiet/", r.sent)
	r.waiting, r.since = id, r.now
	if r.quiet.mode == due {
		result := r.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{r.quiet.entry(id)}}).(*admission.ScheduleResult)
		if r.must(result.Err); result.Jobs[0].Status != admission.Scheduled {
			r.fail("%s was refused: %s", id, describe(result.Jobs[0]))
		}
		return
	}
	op := r.quiet.request(id)
	op.MaxWait = maxWait
	r.acquire(op, func(result *admission.AcquireResult) {
		if !result.Decision.Granted() {
			r.fail("%s was shed: %s", id, describe(result.Decision.Shed))
			return
		}
		r.startQuiet(id, result.Decision.Permit)
	})
}

func (r *neighbourRun) splitClaims(claims []admission.Claim) {
	isQuiet := func(c admission.Claim) bool { return c.Permit.Tenant == r.quiet.tenant }
	for _, c := range claims {
		if isQuiet(c) {
			r.startQuiet(c.Key, c.Permit)
		} else {
			r.keys[c.Permit.Token] = c.Key
		}
	}
	r.claimed(slices.DeleteFunc(slices.Clone(claims), isQuiet))
}

// startQuiet runs the quiet tenant's work, and sends the next some seconds after it.
func (r *neighbourRun) startQuiet(id string, permit admission.Permit) {
	if id != r.waiting {
		r.fail("%s ran again", id)
		return
	}
	r.waiting, r.longest = "", max(r.longest, r.now-r.since)
	r.after(r.quiet.work, func() {
		r.after(time.Duration(r.gaps.IntN(6000))*time.Millisecond, r.sendQuiet)
		if permit.State != admission.PermitLive {
			return
		}
		op := release(permit.Token, admission.OutcomeDone)
		op.Overloaded = true // see addAdaptiveSlots
		if result := r.log(op).(*admission.ReleaseResult); result.Result != admission.LeaseReleased {
			r.fail("%s lost its permit: %s", id, describe(result))
		}
	})
}
