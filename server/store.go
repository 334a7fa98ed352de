package server

import (
	"context"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
)

// Store is the node's durable state and the engine that decides on it, as
// implemented by package raftstore. It must be safe for concurrent use.
type Store interface {
	Decider

	// Ready reports whether the store can serve requests now. It does not block.
	Ready() bool
	// ReadyChanged returns a channel that is closed when Ready or Leader next
	// changes.
	ReadyChanged() <-chan struct{}
	// Leader returns the current leader, or zero if none is known. It does not block.
	Leader() raftstore.Leader
	// ClusterID returns the ID of this node's cluster, or "" if it has none yet.
	ClusterID() string
	// FeatureLevel returns the highest feature level that this node has seen its cluster at.
	FeatureLevel() admission.FeatureLevel
	// ObserveCommits has fn called with the state after each log entry that this node proposed.
	ObserveCommits(fn func(*admission.State))

	Replica
	Membership
}

// Decider makes durable decisions. Its calls fail unless this node is the leader.
type Decider interface {
	// Do decides each request on its own, and blocks until the decisions that change the state are durable. It
	// returns an Answer for each in the requests' order, or an error if any outcome is not known.
	Do(ctx context.Context, reqs ...raftstore.Request) ([]raftstore.Answer, error)
	// NextDue is Do for one *admission.NextDue; it blocks up to maxWait while
	// nothing can be claimed.
	NextDue(ctx context.Context, req raftstore.Request, maxWait time.Duration) (raftstore.Answer, error)
	// Submit is an asynchronous Do that treats each request as a separate call, and
	// passes its outcome to its Done function.
	Submit(ctx context.Context, subs ...*raftstore.Submission)
	// Withdraw cancels submissions, including queued Acquires. It does not block;
	// Done reports each outcome.
	Withdraw(subs ...*raftstore.Submission)
}

// Replica reads this node's copy of the state.
type Replica interface {
	// ReadPoint returns the current log position and time, after a quorum has
	// confirmed that this node is the leader. It fails on other nodes.
	ReadPoint(ctx context.Context) (raftstore.ReadPoint, error)
	// Readable returns an error while this node's state must not be shown, not even to a stale read.
	Readable() error
	// Reach blocks until this node has applied the log up to p.
	Reach(ctx context.Context, p raftstore.ReadPoint) error
	// Age returns how long ago this node last knew the leader's log position, or
	// admission.Absent if it never did.
	Age() time.Duration
	// ViewAt runs fn on the applied state, under a read lock: fn must be short and
	// must not keep the state. On the leader, fn gets the current time. Elsewhere it
	// gets p's time, or the last log entry's if that is later.
	ViewAt(p raftstore.ReadPoint, fn func(st *admission.State, at admission.Instant, w admission.Wall))
	// Image returns an immutable point-in-time view of the state, without copying it.
	Image() *admission.Image
	// PoolView returns an immutable view of the work that is held back in a pool, at
	// the time that ViewAt would use. It is safe for long reads.
	PoolView(p raftstore.ReadPoint, pool string) (*admission.View, error)
}
