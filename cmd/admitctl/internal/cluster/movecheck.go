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
	here, err := a.inspect(ctx, a.Addr, "")
	if err != nil {
		return err
	}
	for _, m := range here.health.GetMoves() {
		if m.GetPool() != pool || m.GetPhase() != admitv1.PoolMove_PHASE_SEALED {
			continue
		}
		there, err := a.inspect(ctx, m.GetTo(), pool)
		if err == nil && !here.sharesHistory(there) {
			err = errors.New("it has a pool of that name, but none of this cluster's policy history")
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
}

// sharesHistory tells a restored cluster from an empty one that was started with the same policy file.
func (i inspection) sharesHistory(other inspection) bool {
	for _, ours := range i.history.GetRevisions() {
		for _, theirs := range other.history.GetRevisions() {
			if proto.Equal(ours.GetAppliedAt(), theirs.GetAppliedAt()) {
				return true
			}
		}
	}
	return false
}

func (a *app) inspect(ctx context.Context, addr, pool string) (found inspection, err error) {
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
		return err
	})
	return found, err
}
