package simulate

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// This file handles polls as the leader does, in raftstore/poll.go and poll_attach.go.

// pollGroup is the long polls for the same lanes and categories of a pool. They are served first come, first served.
type pollGroup struct {
	ledger     *ledger
	lanes      []string
	categories []string
	// parked has the workers whose polls are waiting, oldest first.
	parked []*worker
	// window is how many polls are put into one log entry. It grows by one after a poll that got all
	// it asked for while more work could be claimed, and returns to 1 after any other.
	window int
	// wakeAt is when the first parked poll is next checked. notBefore is the earliest time for that
	// check.
	wakeAt, notBefore admission.Instant
	// since is the start of the oldest poll that was waiting at the current log entry, or never.
	since admission.Instant
	// claimedAt is when one of its polls last claimed anything.
	claimedAt admission.Instant
	// unplanned is how many more jobs its parked polls could claim, during ledger.measure.
	unplanned int64
}

const (
	// maxWindow is how many polls of a group one log entry serves at most.
	maxWindow = 64
	// attachOnTick stands in for the number of releases in a tick, a log entry without calls. A tick may expire
	// permits, so waiting polls are added to it as to a release; see attached.
	attachOnTick = 64
	// emptyPolls is how often a long poll may be logged without result before it returns an empty
	// response; see worker.empty for what counts. The worker's next poll then takes roundTrip to arrive.
	emptyPolls = 3
	roundTrip  = time.Millisecond
)

// pollGroup returns the group for the polls of these workers.
func (r *run) pollGroup(of *Workers) *pollGroup {
	for _, g := range r.groups {
		if g.ledger.name == of.Pool && slices.Equal(g.lanes, of.Lanes) && slices.Equal(g.categories, of.Categories) {
			return g
		}
	}
	g := &pollGroup{ledger: r.ledger(of.Pool), lanes: of.Lanes, categories: of.Categories, window: 1, wakeAt: never, since: never}
	r.groups = append(r.groups, g)
	return g
}

// allows reports whether a poll's lanes or categories include the name. An empty list includes all.
func allows(list []string, name string) bool { return len(list) == 0 || slices.Contains(list, name) }

// takesFrom reports whether the group's polls ask for any of the lane's jobs.
func (g *pollGroup) takesFrom(ln *lane) bool {
	inLane := func(category string) bool { return g.ledger.policy.Categories[category] == ln.name }
	return g.ledger == ln.ledger && allows(g.lanes, ln.name) && (len(g.categories) == 0 || slices.ContainsFunc(g.categories, inLane))
}

// takes reports whether the group's polls ask for the track's jobs.
func (g *pollGroup) takes(tr *track) bool {
	return g.takesFrom(tr.lane) && allows(g.categories, tr.category)
}

// room returns how many more jobs or shared calls the worker can take.
func (w *worker) room() int64 { return w.fleet.workers.MaxItems - int64(len(w.tasks)) }

// request returns the worker's NextDue.
func (w *worker) request() *admission.NextDue {
	g := w.fleet.workers
	op := &admission.NextDue{Pool: g.Pool, MaxItems: int(w.room()), TTL: g.TTL, Lanes: g.Lanes, Categories: g.Categories, WorkerID: w.name}
	if w.fleet.callSize > 0 {
		w.askForCalls(op)
	}
	return op
}

// poll returns a call with the worker's NextDue and a new nonce, ready to be logged.
func (w *worker) poll(woken bool) call {
	op := w.request()
	op.Nonce = w.fleet.run.nextNonce()
	return call{worker: w, woken: woken, op: op}
}

// pollEvery polls now and then every interval. It logs a poll only if the worker has room, is not crashed, and
// the engine may have something for it.
func (w *worker) pollEvery() {
	r := w.fleet.run
	if w.room() > 0 && !w.gone && r.state.PollAt(r.now, w.request()) == r.now {
		r.apply(w.poll(false))
	}
	r.events.Add(r.now.Add(w.fleet.workers.Interval), w.pollEvery)
}

// park starts a long poll, if the worker uses long polls and has room for more jobs.
func (w *worker) park() {
	f := w.fleet
	if f.workers.kind != workLongPoll || w.parked || w.gone || w.room() <= 0 {
		return
	}
	w.parked, w.parkedAt, w.empty = true, f.run.now, 0
	f.polls.parked = append(f.polls.parked, w)
}

// noteWaiting sets g.since for a log entry with these calls.
func (g *pollGroup) noteWaiting(calls []call) {
	g.since = never
	if len(g.parked) > 0 {
		g.since = g.parked[0].parkedAt
	}
	for _, c := range calls {
		if c.woken && c.worker.fleet.polls == g {
			g.since = min(g.since, c.worker.parkedAt)
		}
	}
}

// popOldest removes the oldest parked poll, and returns it as a call.
func (g *pollGroup) popOldest(woken bool) call {
	w := g.parked[0]
	g.parked = g.parked[1:]
	w.parked = false
	return w.poll(woken)
}

// attached removes and returns the waiting long polls to add to a log entry with these calls. Those are the polls
// that it may serve, because it ends permits or schedules jobs.
func (r *run) attached(calls []call) (polls []call) {
	room, scheduled := 0, ""
	for i := range calls {
		switch op := calls[i].op.(type) {
		case *admission.Release:
			room++
		case *admission.Schedule:
			scheduled = op.Pool
		}
	}
	if len(calls) == 0 {
		room = attachOnTick
	}
	if room == 0 && scheduled == "" {
		return nil
	}
	freed := room
	for _, g := range r.groups {
		left := &room
		if len(g.categories) > 0 { // the freed capacity may be this kind's turn, whichever others were added
			left = new(freed)
		}
		for range min(g.window, len(g.parked)) {
			op := g.parked[0].request()
			if !((*left > 0 && r.state.AwaitsRoom(op)) || (op.Pool == scheduled && r.state.HasRoom(r.now, op))) {
				break
			}
			*left--
			polls = append(polls, g.popOldest(false))
		}
	}
	return polls
}

// polled handles the result of the worker's poll. A long poll without claims goes on waiting, or starts anew
// after emptyPolls.
func (w *worker) polled(c *call, res *admission.NextDueResult) {
	r, g, op := w.fleet.run, w.fleet.polls, c.op.(*admission.NextDue)
	if len(res.Claims) == op.MaxItems && r.state.PollAt(r.now, op) == r.now {
		g.window = min(g.window+1, maxWindow)
	} else {
		g.window = 1
	}
	if c.woken && !res.Leased() {
		w.empty++
	}
	switch {
	case len(res.Claims) > 0 || w.fleet.workers.kind != workLongPoll:
		w.park()
	case w.empty < emptyPolls:
		w.parked = true
		g.parked = slices.Insert(g.parked, 0, w)
	default:
		g.notBefore = r.now.Add(roundTrip)
		w.park()
	}
}

// wake schedules the next check of each group's waiting long polls.
func (r *run) wake() {
	for _, g := range r.groups {
		if len(g.parked) > 0 {
			r.wakeBy(g, r.state.PollAt(r.now, g.parked[0].request()))
		}
	}
}

// wakeBy schedules the next check of a group's parked polls, replacing any earlier schedule. The
// check logs the polls if the engine has something for them.
func (r *run) wakeBy(g *pollGroup, at admission.Instant) {
	at = max(at, g.notBefore)
	if at == g.wakeAt {
		return
	}
	g.wakeAt = at
	if at == never {
		return
	}
	r.events.Add(at, func() {
		if g.wakeAt != at {
			return
		}
		g.wakeAt = never
		if len(g.parked) == 0 {
			return
		}
		if next := r.state.PollAt(r.now, g.parked[0].request()); next > r.now { // PollAt may have returned too early a time
			r.wakeBy(g, next)
			return
		}
		var calls []call
		for range min(g.window, len(g.parked)) {
			calls = append(calls, g.popOldest(true))
		}
		r.apply(calls...)
	})
}
