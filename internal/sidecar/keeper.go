package sidecar

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/agenda"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// giveBackWithin bounds one try to give permits back, giveBackAgain the pause before
	// the next.
	giveBackWithin = 5 * time.Second
	giveBackAgain  = time.Second
)

// keeper renews workers' permits and releases abandoned ones. Each task has its own goroutine,
// and batches its calls.
type keeper struct {
	client  *client.Client
	table   *table
	metrics *metrics
	log     *slog.Logger
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

func newKeeper(c *client.Client, t *table, m *metrics, log *slog.Logger) *keeper {
	ctx, stop := context.WithCancel(context.Background())
	return &keeper{client: c, table: t, metrics: m, log: log, ctx: ctx, stop: stop}
}

func (k *keeper) start() {
	k.running.Go(func() { k.follow(&k.table.renewals, true, k.startRenew) })
	k.running.Go(func() { k.follow(&k.table.ends, false, k.end) })
}

// close ends the renewing, and gives back what is left of workers that had gone.
func (k *keeper) close(ctx context.Context) {
	k.stop()
	k.running.Wait()
	for {
		left := k.table.orphans(maxItems)
		if len(left) == 0 {
			return
		}
		if !k.giveBack(ctx, left) {
			k.log.Warn("leaving the permits of disconnected workers to expire", "permits", len(left))
			return
		}
	}
}

// follow does what an agenda says until the keeper is closed.
func (k *keeper) follow(a *agenda.Agenda[*hold], ahead bool, act func(batch []*hold)) {
	for k.ctx.Err() == nil {
		k.table.mu.Lock()
		batch, wait := holdsDue(a, time.Now(), maxItems, ahead)
		k.table.mu.Unlock()
		if len(batch) > 0 {
			act(batch)
			continue
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-a.Woken():
		case <-k.ctx.Done():
		}
		timer.Stop()
	}
}

// startRenew renews a batch concurrently, so that a hung Renew delays no other.
func (k *keeper) startRenew(batch []*hold) {
	for untilReleased, part := range k.table.byUntilReleased(batch) {
		k.running.Go(func() { k.renew(part, untilReleased) })
	}
}

// renew extends permits, except those that have reached their maximum lifetime.
func (k *keeper) renew(batch []*hold, untilReleased bool) {
	tokens, shortest := k.table.toRenew(&batch)
	if len(batch) == 0 {
		return
	}
	asked := time.Now()
	ctx, cancel := context.WithTimeout(k.ctx, shortest/5)
	defer cancel()
	resp, err := k.client.Permits().Renew(ctx, &admitv1.RenewRequest{Tokens: tokens, UntilReleased: untilReleased})
	switch {
	case errinfo.OutOfScope(err) && len(batch) > 1:
		k.startRenew(batch[:len(batch)/2])
		k.startRenew(batch[len(batch)/2:])
		return
	case errinfo.OutOfScope(err):
		k.table.denyRenewal(batch[0])
		k.metrics.renewals.WithLabelValues("denied").Inc()
		return
	}
	if err != nil && k.ctx.Err() == nil {
		k.log.Debug("renewing permits failed, trying again", "permits", len(batch), "error", err)
	}
	for i, h := range batch {
		var r *admitv1.RenewResult
		if err == nil && i < len(resp.GetResults()) {
			r = resp.GetResults()[i]
		}
		k.metrics.renewals.WithLabelValues(k.table.settle(h, r, asked)).Inc()
	}
}

// end gives back what was left, and forgets what has expired.
func (k *keeper) end(batch []*hold) {
	if left := k.table.toGiveBack(batch); len(left) > 0 {
		k.giveBack(k.ctx, left)
	}
}

// giveBack releases permits. It says whether that was answered; if not they come up
// again.
func (k *keeper) giveBack(ctx context.Context, left []*hold) bool {
	req := k.table.releases(left)
	ctx, cancel := context.WithTimeout(ctx, giveBackWithin)
	defer cancel()
	resp, err := k.client.Admission().BatchRelease(ctx, req)
	if errinfo.OutOfScope(err) && len(left) > 1 {
		first := k.giveBack(ctx, left[:len(left)/2])
		return k.giveBack(ctx, left[len(left)/2:]) && first
	}
	answered := err == nil || errinfo.OutOfScope(err)
	if !answered && k.ctx.Err() == nil {
		k.log.Debug("releasing the permits of disconnected workers failed, trying again", "permits", len(left), "error", err)
	}
	for i, h := range left {
		result := errinfo.FailureLabel(err)
		if err == nil && i < len(resp.GetResults()) {
			result = errinfo.ReleaseLabel(resp.GetResults()[i])
		}
		outcome := outcomeName(req.GetRequests()[i].GetOutcome())
		k.metrics.returns.WithLabelValues(outcome, result).Inc()
		k.table.returned(h, answered)
	}
	return answered
}
