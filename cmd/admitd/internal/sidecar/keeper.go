package sidecar

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/agenda"
	"github.com/admitd/admit/internal/rpc/apilimit"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// giveBackWithin is the timeout of one attempt to release permits. giveBackAgain is the delay before an orphaned
	// permit's release is retried.
	giveBackWithin = 5 * time.Second
	giveBackAgain  = time.Second
)

// keeper renews workers' permits, releases those of disconnected workers and delivers unanswered releases. One
// goroutine starts the renewals and another sends the releases, both in batches.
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
	k.running.Go(k.repairJournal)
}

// close stops renewing permits, and makes a last attempt to send the outstanding releases.
func (k *keeper) close(ctx context.Context) {
	k.stop()
	k.running.Wait()
	for {
		left := k.table.lastDeliveries(apilimit.Items)
		if len(left) == 0 {
			return
		}
		if !k.giveBack(ctx, left) {
			k.log.Warn("the cluster is unavailable: the permits of disconnected workers will expire, and unanswered releases need a restart with the same state_dir", "permits", len(left))
			return
		}
	}
}

// follow calls act with each batch of holds that comes due in the agenda, until the keeper is closed. For ahead, see
// holdsDue.
func (k *keeper) follow(a *agenda.Agenda[*hold], ahead bool, act func(batch []*hold)) {
	for k.ctx.Err() == nil {
		k.table.mu.Lock()
		batch, wait := holdsDue(a, time.Now(), apilimit.Items, ahead)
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

// renew extends permits, except those that are released, abandoned or past their maximum lifetime.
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

// end handles holds that are due in table.ends: it sends the releases that are owed, and forgets expired permits.
func (k *keeper) end(batch []*hold) {
	if left := k.table.toGiveBack(batch); len(left) > 0 {
		k.giveBack(k.ctx, left)
	}
}

// giveBack sends a batch of releases, and reports whether the cluster responded. Releases without a response are
// rescheduled.
func (k *keeper) giveBack(ctx context.Context, batch []delivery) bool {
	req := batchRequest(batch)
	if req.SizeVT() > maxReceiveBytes && len(batch) > 1 {
		return k.giveBackHalves(ctx, batch)
	}
	ctx, cancel := context.WithTimeout(ctx, giveBackWithin)
	defer cancel()
	resp, err := k.client.Admission().BatchRelease(ctx, req)
	if verdictOf(err) == rejected && len(batch) > 1 { // one bad item fails the whole call
		return k.giveBackHalves(ctx, batch)
	}
	answered := verdictOf(err) != unanswered
	if !answered && k.ctx.Err() == nil {
		k.log.Debug("releasing permits failed, trying again", "permits", len(batch), "error", err)
	}
	for i, d := range batch {
		var result *admitv1.BatchReleaseResult
		if i < len(resp.GetResults()) {
			result = resp.GetResults()[i]
		}
		k.report(d, result, err)
	}
	k.table.endDeliveries(batch, resp.GetResults(), err)
	return answered
}

func (k *keeper) giveBackHalves(ctx context.Context, batch []delivery) bool {
	first := k.giveBack(ctx, batch[:len(batch)/2])
	second := k.giveBack(ctx, batch[len(batch)/2:])
	return first && second
}

// report counts a release that the sidecar made for a disconnected worker. For a worker's own release, it logs a
// failure, because the worker's call has already returned.
func (k *keeper) report(d delivery, result *admitv1.BatchReleaseResult, err error) {
	const failed = "a worker's delayed release failed, so its job may run again"
	outcome := outcomeName(d.request.GetOutcome())
	switch {
	case d.orphaned && result == nil:
		k.metrics.returns.WithLabelValues(outcome, errinfo.FailureLabel(err)).Inc()
	case d.orphaned:
		k.metrics.returns.WithLabelValues(outcome, errinfo.ReleaseLabel(result)).Inc()
	case verdictOf(err) == rejected:
		k.log.Warn(failed, "outcome", outcome, "error", err)
	case result.GetError() != nil:
		k.log.Warn(failed, "outcome", outcome, "error", result.GetError().GetMessage())
	case result.GetResponse().GetResult() == admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST:
		k.log.Warn(failed, "outcome", outcome, "error", "the permit was lost")
	}
}
