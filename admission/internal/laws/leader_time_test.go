package laws

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/simleader"
)

const never = time.Duration(simleader.Never)

// shortWindows ends every window but MINUTE at each multiple of boundary.
func shortWindows(calendars []admission.Calendar, w admission.Wall) (ends []admission.Boundary) {
	for _, c := range calendars {
		length := boundary
		if c.Window == admission.WindowMinute {
			length = time.Minute
		}
		ends = append(ends, admission.Boundary{Calendar: c, End: epoch.Add(w.Sub(epoch).Truncate(length) + length)})
	}
	return ends
}

// after calls fire once d has passed, and after everything that was set earlier for the same time.
func (l *leader) after(d time.Duration, fire func()) {
	l.timers.Add(l.instant().Add(d), fire)
}

// atOnce calls fire before everything else that is set, but after the current log entry.
func (l *leader) atOnce(fire func()) { l.timers.AddFirst(l.instant(), fire) }

// park adds a waiting poll.
func (l *leader) park(op admission.NextDue, returned func([]admission.Claim)) {
	op.Pool = poolName
	l.polls = append(l.polls, &parkedPoll{op: op, lookAt: l.now, returned: returned})
}

// runUntil passes time. At any one instant the polls come last, since the leader has to wake them.
func (l *leader) runUntil(end time.Duration) {
	for !l.trial.dryRun {
		tickAt, timerAt, pollAt, poll := l.tickAt(), time.Duration(l.timers.Next()), never, 0
		for i, p := range l.polls {
			if p.lookAt < pollAt {
				pollAt, poll = p.lookAt, i
			}
		}
		switch l.now = min(tickAt, timerAt, pollAt, end); l.now {
		case tickAt:
			l.state.Ticked(l.instant())
			l.apply(nil, l.pollsThat(l.state.AwaitsRoom))
		case timerAt:
			l.timers.Fire()
		case pollAt:
			l.lookAtPoll(poll)
		default:
			return
		}
	}
}

func (l *leader) tickAt() time.Duration {
	if len(l.state.MissingBoundaries(l.wall(), nil)) > 0 {
		return l.now
	}
	return time.Duration(l.state.TickAt(l.instant()))
}

// lookAtPoll logs a poll if it would be served. It then goes behind the other polls.
func (l *leader) lookAtPoll(i int) {
	p := l.polls[i]
	if p.lookAt = time.Duration(l.state.PollAt(l.instant(), &p.op)); p.lookAt == l.now {
		l.polls = append(slices.Delete(l.polls, i, i+1), p)
		if result := l.apply(nil, []*parkedPoll{p})[0].(*admission.NextDueResult); len(result.Claims) == 0 {
			p.restUntil = l.now + tickInterval
			p.lookAt = p.restUntil
		}
	}
}
