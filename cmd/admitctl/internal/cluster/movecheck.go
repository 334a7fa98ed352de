package cluster

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// checkArrived fails if a pool is sealed here and its destination does not serve a restored copy.
func (a *app) checkArrived(ctx context.Context, pool string) error {
	here, err := a.inspect(ctx, a.Addr, "", nil)
	if err != nil {
		return err
	}
	for _, m := range here.health.GetMoves() {
		if m.GetPool() != pool || m.GetPhase() != admitv1.PoolMove_PHASE_SEALED {
			continue
		}
		there, err := a.inspect(ctx, m.GetTo(), pool, here.history)
		if err == nil && !there.restored {
			err = errors.New("it has a pool of that name, which was not restored from this cluster")
		}
		if err != nil { // not wrapped: a status would be reported as that of --addr
			return fmt.Errorf("cannot confirm that pool %s has arrived at %s, so nothing was deleted: %v; "+
				"restore and start that cluster, or check it yourself and use --force", pool, m.GetTo(), err)
		}
	}
	return nil
}

// inspection is what checkArrived reads from a cluster.
type inspection struct {
	health  *admitv1.QueueHealthResponse
	history *admitv1.ListRevisionsResponse
	// restored is set if the newest revision that it shares with the old cluster has the pool. A restore keeps
	// only its own pools in those, and a policy file adds others in a later one.
	restored bool
}

// newestShared returns a revision, or 0.
func newestShared(a, b *admitv1.ListRevisionsResponse) (newest int64) {
	for _, ours := range a.GetRevisions() {
		for _, theirs := range b.GetRevisions() {
			if proto.Equal(ours.GetAppliedAt(), theirs.GetAppliedAt()) {
				newest = max(newest, theirs.GetRevision())
			}
		}
	}
	return newest
}

func (a *app) inspect(ctx context.Context, addr, pool string, old *admitv1.ListRevisionsResponse) (found inspection, err error) {
	there := *a.App
	there.Addr = addr
	c, err := there.Dial()
	if err != nil {
		return found, err
	}
	defer c.Close()
	err = a.retry(ctx, c, func(ctx context.Context) (err error) {
		if found.health, err = c.Status().QueueHealth(ctx, &admitv1.QueueHealthRequest{Pool: pool}); err == nil {
			found.history, err = c.Policy().ListRevisions(ctx, &admitv1.ListRevisionsRequest{})
		}
		shared := newestShared(old, found.history)
		if err != nil || shared == 0 {
			return err
		}
		then, err := c.Policy().GetPolicy(ctx, &admitv1.GetPolicyRequest{Revision: shared})
		for _, p := range then.GetPolicy().GetPools() {
			found.restored = found.restored || p.GetName() == pool
		}
		return err
	})
	return found, err
}
