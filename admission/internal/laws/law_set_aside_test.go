package laws

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

func refillingWorld() *world {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	return w
}

// A large job that waits a minute for its model leaves a faster bucket to others until it needs it.
func TestFastBucketIsNotSetAsideEarly(t *testing.T) {
	for _, asks := range queuedModes {
		w := refillingWorld()
		w.bucket().Meter = "input"
		w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{
			Name: "model", Scope: admission.ScopePool, Capacity: 1, Refill: 1, Period: time.Minute, PerPermit: true,
			Categories: admission.NewNames(categories[high]),
		})
		w.addStream("large", high, []mode{asks}, []int64{capacity}).from = time.Second
		w.addStream("small", low, []mode{wait}, []int64{1})
		w.polls = []admission.NextDue{{MaxItems: 1}}
		const large = 3 * capacity // at 61, 121 and 181 s
		if served, rest := w.play(), refill*measured.Seconds()-large-capacity; served["large"] != large || served["small"] < rest {
			t.Errorf("%s: served %v, want %d for large and at least %.0f for small", asks, served, large, rest)
		}
	}
}

// A tenant that took the tokens which a slow worker left is not in debt to a newcomer.
func TestNewcomerBesideASlowWorker(t *testing.T) {
	for _, pollTenant := range []string{"", "slow"} {
		w := refillingWorld()
		w.bucket().Capacity = 4
		w.addStream("slow", high, []mode{due}, []int64{1})
		w.addStream("early", high, []mode{wait}, []int64{1})
		w.addStream("newcomer", high, []mode{wait}, []int64{1}).from = warmUp
		w.timerPolls = []timerPoll{{admission.NextDue{MaxItems: 1, Tenant: pollTenant}, time.Second}}
		saved := float64(w.bucket().Capacity)
		if served := w.play(); served["early"] == 0 || served["newcomer"] > served["early"]+saved+1 {
			t.Errorf("polls for tenant %q: served %v, want the newcomer at most %.0f saved turns and one of its own ahead", pollTenant, served, saved)
		}
	}
}

// A worker that polls every 10 s finds tokens set aside for it. Of slots, which are lost while idle, it finds one.
func TestWorkerOnATimer(t *testing.T) {
	const every, polls = 10 * time.Second, float64(measured / (10 * time.Second))
	play := func(w *world, size int64) service {
		w.addStream("urgent", high, []mode{due}, []int64{size}).work = time.Second
		w.addStream("bulk", low, []mode{wait}, []int64{1}).work = time.Second
		w.timerPolls = []timerPoll{{admission.NextDue{MaxItems: backlog}, every}}
		return w.play()
	}
	if served := play(refillingWorld(), 10); served["urgent"] < polls*(capacity-10) {
		t.Errorf("tokens: served %v, want the bucket less one job for each of %.0f polls", served, polls)
	}
	w := emptyWorld(newTrial(1, nil))
	w.pool.MaxActive = slots
	if served := play(w, 1); served["urgent"] < polls || served["bulk"] < (slots-1)*measured.Seconds()-served["urgent"] {
		t.Errorf("slots: served %v, want one for each of %.0f polls, and the others for bulk", served, polls)
	}
}

// A job that needs a whole concurrent bucket drains it in its turn, in any scope and however the small ones ask.
func TestLargeJobDrainsAConcurrentBucket(t *testing.T) {
	const size = 8
	for _, scope := range []admission.Scope{admission.ScopePool, admission.ScopeTenant, admission.ScopeKey} {
		for _, asks := range queuedModes {
			for _, othersAsk := range queuedModes {
				w := emptyWorld(newTrial(1, nil))
				w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: scope, Capacity: size, Concurrent: true}}
				if scope == admission.ScopeKey {
					w.bucket().Key = "user"
				}
				large, small := w.addStream("large", high, []mode{asks}, []int64{size}), w.addStream("small", high, []mode{othersAsk}, []int64{1})
				if scope != admission.ScopePool {
					small.tenant, small.user = large.tenant, large.user
				}
				w.polls = []admission.NextDue{{MaxItems: size}}
				// Each runs at least once in a pass over the other's backlog.
				rounds := measured.Seconds() / (2*backlog + 1)
				if served := w.play(); served["large"] < size*rounds || served["small"] < rounds {
					t.Errorf("%s, %s against %s: served %v, want at least %.0f jobs of each", describe(scope), asks, othersAsk, served, rounds)
				}
			}
		}
	}
}

// A lane's second track does not count as short of slots because of what its first track keeps.
func TestLeaseDoesNotRenewItself(t *testing.T) {
	w := newWorkload(newTrial(1, nil))
	w.pool.MaxActive = 6
	busy, rest := w.addFeed("busy", "app", high, 2, 3), w.addFeed("rest", "app", low, 8, 1)
	busy.workers, busy.hands, busy.from, busy.work = 1, 2, 1854*time.Millisecond, 1300*time.Millisecond
	rest.workers, rest.hands, rest.from = 2, 4, 250*time.Millisecond
	for _, f := range w.feeds {
		f.mode, f.byTenant = due, false
	}
	before := w.play()
	w.addModelBuckets(w.Rand)
	if after := w.play(); after["rest"] != before["rest"] {
		t.Errorf("started %v without idle buckets, and %v with them", before, after)
	}
}
