package laws

import (
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/simleader"
)

const (
	poolName = "p"
	// tickInterval is the least time between two ticks, as on a real leader. A poll that claimed nothing
	// rests as long.
	tickInterval = simleader.TickInterval
	// boundary is when every window but MINUTE ends, and ends again. No world runs that long.
	boundary = 20 * time.Minute
	epoch    = admission.Wall(1.9e18)
)

// leader drives one pool in virtual time, and logs what a real leader would: no refusals, no waiting
// polls, and a tick when the engine asks for one.
type leader struct {
	trial *trial
	state *simleader.Leader
	pool  admission.PoolPolicy
	// now counts from the start of the run.
	now     time.Duration
	timers  simleader.Timers
	polls   []*parkedPoll
	waiters map[admission.WaiterKey]func(*admission.AcquireResult)
	// onClaims gets the claims of each poll. Like every callback, it must log through a timer.
	onClaims func([]admission.Claim)
}

// parkedPoll is a NextDue that waits, and is sent again as soon as it returns.
type parkedPoll struct {
	op admission.NextDue
	// lookAt is when to ask PollDelay again, and restUntil the earliest time for that.
	lookAt, restUntil time.Duration
	// returned, if set, gets the poll's first claims instead of onClaims, and the poll is not sent again.
	returned func([]admission.Claim)
}

func newLeader(t *trial, pool admission.PoolPolicy) *leader {
	l := &leader{
		trial: t, state: simleader.New(epoch),
		waiters: map[admission.WaiterKey]func(*admission.AcquireResult){},
	}
	l.state.Boundaries = shortWindows
	l.edit(func(p *admission.PoolPolicy) { *p = pool })
	return l
}

func (l *leader) instant() admission.Instant { return admission.Instant(l.now) }
func (l *leader) wall() admission.Wall       { return epoch.Add(l.now) }

// must stops the tests if the engine rejects a request, which means that a generator is wrong.
func (l *leader) must(err *admission.Error) {
	if err != nil {
		panic(fmt.Sprintf("seed %d: %v", l.trial.seed, err))
	}
}

// edit applies a changed policy. It is forced, since it may remove a window or one_shot bucket that has usage.
func (l *leader) edit(change func(*admission.PoolPolicy)) {
	l.pool.Buckets = slices.Clone(l.pool.Buckets)
	change(&l.pool)
	l.trial.pools = append(l.trial.pools, l.pool)
	policy := admission.Policy{Pools: []admission.PoolPolicy{l.pool}}
	l.must(l.log(admission.ApplyPolicy{Policy: policy, ExpectedRevision: admission.AnyRevision, Force: true}).(*admission.PolicyResult).Err)
}

// restore replaces the state with one restored from its snapshot.
func (l *leader) restore() {
	state, err := simleader.Restored(l.state.Snapshot())
	if err != nil {
		panic(fmt.Sprintf("seed %d: restoring a snapshot: %v", l.trial.seed, err))
	}
	l.state.State = state
}

// acquire calls done with the final result, now or when the wait ends.
func (l *leader) acquire(op *admission.Acquire, done func(*admission.AcquireResult)) {
	result := new(l.state.Decide(l.instant(), op))
	if result.Err == nil && result.Decision.Shed == nil {
		result = l.log(op).(*admission.AcquireResult)
	}
	l.must(result.Err)
	if key := result.Decision.Waiter; key != (admission.WaiterKey{}) {
		i := slices.IndexFunc(l.state.Ended(), func(end admission.WaitEnd) bool { return end.Waiter == key })
		if i < 0 {
			l.waiters[key] = done
			return
		}
		result = l.state.Ended()[i].Result // in the log entry that queued it
	}
	done(result)
}

// release returns a Release that reports nothing but its outcome.
func release(token admission.Token, outcome admission.Outcome) *admission.Release {
	return &admission.Release{Token: token, Outcome: outcome, ActualCost: admission.Absent, RetryAfter: admission.Absent}
}

// log applies one operation in a log entry of its own, with the polls that it may serve.
func (l *leader) log(op admission.Op) admission.Result {
	var polls []*parkedPoll
	switch op.(type) {
	case *admission.Release:
		polls = l.pollsThat(l.state.AwaitsRoom)
	case *admission.Schedule:
		polls = l.pollsThat(func(op *admission.NextDue) bool { return l.state.HasRoom(l.instant(), op) })
	}
	return l.apply([]admission.Op{op}, polls)[0]
}

func (l *leader) pollsThat(mayBeServed func(*admission.NextDue) bool) (polls []*parkedPoll) {
	for _, p := range l.polls {
		if mayBeServed(&p.op) {
			polls = append(polls, p)
		}
	}
	return polls
}

func (l *leader) apply(ops []admission.Op, polls []*parkedPoll) []admission.Result {
	all := slices.Clip(ops)
	for _, p := range polls {
		all = append(all, new(p.op))
	}
	results := l.state.Log(l.instant(), all...)
	for _, end := range l.state.Ended() {
		if done := l.waiters[end.Waiter]; done != nil {
			done(end.Result)
			delete(l.waiters, end.Waiter)
		}
	}
	for i, p := range polls {
		result := results[len(ops)+i].(*admission.NextDueResult)
		if l.must(result.Err); p.returned == nil {
			l.onClaims(result.Claims)
		} else if len(result.Claims) > 0 {
			l.polls = slices.DeleteFunc(l.polls, func(o *parkedPoll) bool { return o == p })
			p.returned(result.Claims)
		}
	}
	for _, p := range l.polls {
		p.lookAt = max(l.now, p.restUntil)
	}
	return results
}
