package admission

import "github.com/admitd/admit/admission/internal/limit"

// reservation is the rule by which waiting work keeps tokens and slots from later work. Each feature level up to 3 has
// had its own, and their logs must still replay, so this is the one place where the engine chooses between them.
//
// A limitCheck is passed by value, because a pointer would move every one to the heap.
type reservation interface {
	// dispatch decides the pending Acquires and serves the waiters and polls of one pool.
	dispatch(s *State, p *pool, acquires []*pendingAcquire, polls []*poll)
	// slotGranted follows the grant of a slot, and releasing precedes a release.
	slotGranted(s *scheduler, f *flow)
	releasing(s *State, ref permitRef)
	// endWaits sheds the waiters that have timed out. endEntry follows the last tokens that a log entry takes.
	endWaits(s *State)
	endEntry(s *State)

	// ownHold returns why its tenant's limits hold a source's first work, and when to check again.
	ownHold(f *flow, src source, sums *ownSums, now Instant) (Reason, Instant)
	// slotKeepers returns the tenant's work that keeps one of the tenant's slots, and mostKeepers bounds its length.
	slotKeepers(t *tenant, now Instant) []slotKeeper
	mostKeepers(t *tenant) int64
	// leasesByTrack reports whether each track of a lane keeps slots for a poll, and not the lane once.
	leasesByTrack() bool
	// pinnedHeads returns how many of a queue's flows with a lease of their own are heads.
	pinnedHeads() int

	// parking returns why a waiter must be parked, or zero. unpark follows the end of that time.
	parking(wl *waitList, w *waiter, now Instant) parking
	unpark(s *State, w *waiter)
	// refusal returns why a waiter is not granted now.
	refusal(s *State, w *waiter) *Shed

	// check runs a limit check outside a dispatch. checkShare does so for a token share, and shareRoom returns how
	// much of a bucket that may take. explain does so for the work at a source's position.
	check(c limitCheck) limitCheck
	checkShare(c limitCheck) limitCheck
	shareRoom(c limitCheck, b limit.Bucket) int64
	explain(c limitCheck, src source) (limitCheck, *Reservation)

	// waitersChangeAt returns when time alone lets a log entry grant or park one of the pool's waiters.
	waitersChangeAt(s *State, p *pool) Instant
	// entriesAt returns when a poll should be logged for the entries that are due already.
	entriesAt(s *State, q *poll, now Instant, w Wall) Instant
	// stopsPolls reports whether a waiter keeps all of the pool from due entries.
	stopsPolls(s *State, p *pool, now Instant) bool

	// findHeld fills in a report's tracks, and checkHeld runs the check of one of its rows. behind reports whether
	// tokens may be kept for work ahead of the due entries of a lane's class.
	findHeld(v *shedView)
	checkHeld(v *shedView, c limitCheck) limitCheck
	behind(v *shedView, l *lane, k classKind) bool
}

// setAsideRule is the current reservation. Its methods are beside the code that they belong to.
type setAsideRule struct{}

func (setAsideRule) releasing(*State, permitRef)            {}
func (setAsideRule) stopsPolls(*State, *pool, Instant) bool { return false }

func (l FeatureLevel) reservation() reservation {
	switch {
	case l.has(boundedSetAsides):
		return setAsideRule{}
	case l.has(setAside):
		return level3Rule{}
	}
	return level2Rule{}
}

func (p *pool) reservation() reservation { return p.featureLevel.reservation() }
