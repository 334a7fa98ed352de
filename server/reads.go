package server

import (
	"context"
	"runtime"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/limiter"
)

// reads serves linearizable reads, or stale ones if the caller allows. They run on this node. A follower
// asks the leader only for its log position, so the follower's long reads do not delay decisions.
type reads struct {
	replica Replica
	router  *router
}

// reach returns the log position at which to serve a read. It waits until this node has caught up
// with the leader, unless the caller accepts a stale read. For a stale read, old is the age of this
// node's state.
func (r reads) reach(ctx context.Context, stale bool) (p raftstore.ReadPoint, old convert.Age, err error) {
	if stale {
		return p, convert.Given(r.replica.Age()), r.replica.Readable()
	}
	// Wait here for a leader if there is none. router.route does that for unary calls, but streams bypass it.
	for arrived := time.Now(); ; {
		p, err = r.catchUp(ctx)
		if !r.router.holder.wait(ctx, nil, arrived, err) {
			return p, nil, err
		}
	}
}

// catchUp waits until this node has applied everything that the leader has committed.
func (r reads) catchUp(ctx context.Context) (raftstore.ReadPoint, error) {
	p, err := r.replica.ReadPoint(ctx)
	if leader, elsewhere := r.router.forwardTarget(ctx, err); elsewhere {
		p, err = r.router.readPoint(ctx, leader)
		if err == nil {
			err = r.replica.Reach(ctx, p)
		}
	}
	if err == nil { // a leader of the previous release may serve a level that this one does not
		err = r.replica.Readable()
	}
	return p, err
}

// view calls fn with the state under the read lock, after catching up with the leader unless stale
// is set.
func (r reads) view(ctx context.Context, stale bool, fn func(*admission.State, admission.Instant, admission.Wall)) (convert.Age, error) {
	p, old, err := r.reach(ctx, stale)
	if err != nil {
		return nil, err
	}
	r.replica.ViewAt(p, fn)
	return old, nil
}

// image returns an immutable view of the state, for reads that are too long to hold the lock.
func (r reads) image(ctx context.Context, stale bool) (*admission.Image, convert.Age, error) {
	_, old, err := r.reach(ctx, stale)
	if err != nil {
		return nil, nil, err
	}
	return r.replica.Image(), old, nil
}

// imageAt is like image, and also returns the cluster time of the read.
func (r reads) imageAt(ctx context.Context, stale bool) (im *admission.Image, at admission.Instant, old convert.Age, err error) {
	p, old, err := r.reach(ctx, stale)
	if err != nil {
		return nil, 0, nil, err
	}
	r.replica.ViewAt(p, func(_ *admission.State, now admission.Instant, _ admission.Wall) { at = now })
	return r.replica.Image(), at, old, nil
}

// poolView returns an immutable view of the work that is held back in a pool, for long reads.
func (r reads) poolView(ctx context.Context, stale bool, pool string) (*admission.View, convert.Age, error) {
	p, old, err := r.reach(ctx, stale)
	if err != nil {
		return nil, nil, err
	}
	view, err := r.replica.PoolView(p, pool)
	return view, old, err
}

// longReads limits the concurrency of reads that scan the whole state. Many at once would leave no
// CPU time for decisions. A read whose caller leaves while it is queued never runs.
type longReads struct {
	reads reads
	turns *limiter.Turns
}

func newLongReads(r reads) longReads {
	return longReads{r, limiter.NewTurns(max(1, runtime.GOMAXPROCS(0)/4))}
}

// turn waits until a long read of a tenant, or of all if it is empty, may start. The caller must call done afterwards.
func (s longReads) turn(ctx context.Context, tenant string) (done func(), err error) {
	return s.turns.Wait(ctx, identityOf(ctx).Name, tenant)
}

// callerLeft is the argument of Until for a read. Its result may be incomplete, so check ctx.Err before using it.
func callerLeft(ctx context.Context) func() bool { return func() bool { return ctx.Err() != nil } }

// image waits for a turn, and then returns an immutable view of the state, whose scans end with ctx; see callerLeft.
// The caller must call done.
func (s longReads) image(ctx context.Context, stale bool, tenant string) (im *admission.Image, old convert.Age, done func(), err error) {
	if done, err = s.turn(ctx, tenant); err != nil {
		return nil, nil, nil, err
	}
	if im, old, err = s.reads.image(ctx, stale); err != nil {
		done()
		return nil, nil, nil, err
	}
	return im.Until(callerLeft(ctx)), old, done, nil
}
