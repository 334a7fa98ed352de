package laws

import (
	"slices"
	"sort"
	"time"

	"github.com/admitd/admit/admission"
)

// after calls fire once d has passed, and after everything that was set earlier for the same time.
func (l *leader) after(d time.Duration, fire func()) {
	at := l.now + d
	i := sort.Search(len(l.timers), func(i int) bool { return l.timers[i].at > at })
	l.timers = slices.Insert(l.timers, i, timer{at, fire})
}

// atOnce calls fire before everything else that is set, but after the current log entry.
func (l *leader) atOnce(fire func()) { l.timers = slices.Insert(l.timers, 0, timer{l.now, fire}) }

// park adds a waiting poll.
func (l *leader) park(op admission.NextDue, returned func([]admission.Claim)) {
	op.Pool = poolName
	l.polls = append(l.polls, &parkedPoll{op: op, lookAt: l.now, returned: returned})
}

// runUntil passes time. At any one instant the polls come last, since the leader has to wake them.
func (l *leader) runUntil(end time.Duration) {
	for !l.trial.dryRun {
		tickAt, timerAt, pollAt, poll := l.tickAt(), never, never, 0
		if len(l.timers) > 0 {
			timerAt = l.timers[0].at
		}
		for i, p := range l.polls {
			if p.lookAt < pollAt {
				pollAt, poll = p.lookAt, i
			}
		}
		switch l.now = min(tickAt, timerAt, pollAt, end); l.now {
		case tickAt:
			l.nextTick = l.now + tickInterval
			l.apply(nil, l.pollsThat(l.state.AwaitsRoom))
		case timerAt:
			fire := l.timers[0].fire
			l.timers = l.timers[1:]
			fire()
		case pollAt:
			l.lookAtPoll(poll)
		default:
			return
		}
	}
}

func (l *leader) tickAt() time.Duration {
	at := never
	if deadline, ok := l.state.Deadline(); ok {
		at = deadline.Sub(0)
	}
	if due, ok := l.state.Due(); ok {
		at = min(at, due.Sub(epoch))
	}
	if len(l.state.MissingBoundaries(l.wall(), nil)) > 0 {
		return l.now
	}
	return max(at, l.now, l.nextTick)
}

// lookAtPoll logs a poll if it would be served. It then goes behind the other polls.
func (l *leader) lookAtPoll(i int) {
	p := l.polls[i]
	switch wait, ok := l.state.PollDelay(l.instant(), l.wall(), &p.op); {
	case !ok:
		p.lookAt = never
	case wait > 0:
		p.lookAt = l.now + wait
	default:
		l.polls = append(slices.Delete(l.polls, i, i+1), p)
		if result := l.apply(nil, []*parkedPoll{p})[0].(*admission.NextDueResult); len(result.Claims) == 0 {
			p.restUntil = l.now + tickInterval
			p.lookAt = p.restUntil
		}
	}
}
