package admission

import "github.com/admitd/admit/admission/internal/limit"

// reservation is the strategy by which waiting work keeps tokens and slots from later work. Old logs must
// still replay, so there are three: level2Rule for feature levels 1 and 2, level3Rule, and setAsideRule from
// level 4 on. FeatureLevel.reservation is the one place that chooses between them. Reads assume the last.
//
// A limitCheck is passed by value, because a pointer would move every one to the heap.
type reservation interface {
	// dispatch decides the pending Acquires and serves the waiters and polls of one pool.
	dispatch(s *State, p *pool, acquires []*pendingAcquire, polls []*poll)
	// slotGranted is called after a slot is granted, and releasing before a permit is released.
	slotGranted(s *scheduler, f *flow)
	releasing(s *State, ref permitRef)
	// endWaits sheds the waiters that have timed out. endEntry is called at the end of a log entry, after its
	// last tokens are taken.
	endWaits(s *State)
	endEntry(s *State)

	// ownHold returns why the tenant's own limits block a source's first work, and when to check again.
	ownHold(f *flow, src source, sums *ownSums, now Instant) (Reason, Instant)
	// slotKeepers returns the tenant's work for which one of the tenant's slots is set aside. mostKeepers
	// returns an upper bound on the length of that list.
	slotKeepers(t *tenant, now Instant) []slotKeeper
	mostKeepers(t *tenant) int64
	// leasesByTrack reports whether a poll lease sets slots aside once per track, rather than once per lane.
	leasesByTrack() bool
	// pinnedHeads returns how many flows with their own poll lease count as heads in each fair queue.
	pinnedHeads() int

	// parking returns why a waiter must be parked, or zero. Below level 4, unpark is called when its parking time
	// is over.
	parking(wl *waitList, w *waiter, now Instant) parking
	unpark(s *State, w *waiter)
	// refusal returns why a waiter is not granted now.
	refusal(s *State, w *waiter) *Shed

	// check runs a limit check outside a dispatch. checkShare does so for a token lease, and shareRoom
	// returns how many of a bucket's tokens the lease may take.
	check(c limitCheck) limitCheck
	checkShare(c limitCheck) limitCheck
	shareRoom(c limitCheck, b limit.Bucket) int64
}

// setAsideRule is the current implementation of reservation. Its methods are spread over the files of the
// features that they belong to.
type setAsideRule struct{}

func (setAsideRule) releasing(*State, permitRef) {}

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
