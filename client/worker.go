package client

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/longwait"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// pollFor is how long a poll is held open; an idle one writes nothing to the Raft log.
	pollFor = longwait.Call
	// pollPause is the delay after a poll that fails or returns empty early, to avoid a busy loop.
	pollPause = 200 * time.Millisecond
	// maxClaims is the most claims that one NextDue returns.
	maxClaims = 1000
)

// Claim is a due job and the permit to work on it.
type Claim struct {
	*Permit
	// Key identifies the job within its pool and tenant.
	Key string
	// Category, Route and Group are as scheduled.
	Category, Route, Group string
	// DueAt is when the job, or this occurrence of it, first came due.
	DueAt time.Time
	// Attempt is the attempt number, starting at 1.
	Attempt int
	// CatchUp reports whether later occurrences of this recurring job are already due.
	CatchUp bool
	// Cost is the job's cost, which is 1 unless it was scheduled with another.
	Cost int64
	// Costs are the job's costs by meter, or nil. [Amounts.Map] is safe to call on nil.
	Costs *Amounts
}

// Fail gives this claim the outcome of err, whatever its handler returns, and does not affect the rest of its batch.
// [Permit.SetDone] overrides it. A nil error changes nothing.
func (c *Claim) Fail(err error) {
	if err != nil {
		c.failure.Store(&err)
	}
}

// Worker claims the due jobs of one pool and handles them. Set the exported fields, then call Run once.
type Worker struct {
	// Client is the connection. Required.
	Client *Client
	// Pool is the pool to claim jobs from. Required.
	Pool string
	// Handler processes one claim, and its error sets the outcome. It is called concurrently.
	// Its context ends to ask it to stop, and context.Cause gives the reason. nil is DONE even
	// then, so it must return an error if it stops early. A panic is logged, and counts as an error.
	// An outage of admit stops only a job that has a lock key.
	// Set either Handler or BatchHandler.
	Handler func(ctx context.Context, c *Claim) error
	// BatchHandler is like Handler, but processes all claims of a batch. Lanes without batches give it one claim
	// per call. Its error applies to every claim that has no result of its own from [Claim.Fail], and its context
	// ends once every claim is asked to stop. A shared batch has jobs of several tenants, which can have the same
	// Key. Set BatchSize too.
	BatchHandler func(ctx context.Context, batch []*Claim) error
	// Concurrency is the maximum number of claims held at once. 0 means 1, or BatchSize.
	Concurrency int
	// Lanes restricts the worker to these lanes. Empty means all lanes.
	Lanes []string
	// Categories restricts the worker to these of the pool's worker_categories. Empty means all jobs.
	Categories []string
	// Tenant restricts the worker to one tenant's jobs. Empty means all tenants. It is
	// required if the credential is limited to several tenants.
	Tenant string
	// TTL is how long a claim lives unless renewed, 1 s to 24 h. 0 means the
	// pool's permit_ttl.
	TTL time.Duration
	// ID identifies the worker to operators. The default is the host and the process ID, as in "web-1:4242".
	ID string
	// DrainTimeout is how long handlers may keep running after Run's context ends. Their
	// contexts are then cancelled with cause ErrDrained, and stopping spends no attempt. 0 means no limit.
	DrainTimeout time.Duration
	// Log receives warnings and errors. nil means slog's default logger, which also gets the Client's own warnings.
	Log *slog.Logger
	// MaxHold is how long a handler may run, 1 s to 366 d. The handler's context then
	// ends with cause ErrMaxHold, and stopping spends the attempt. The shortest of this, the pool's and
	// the job's max_hold applies. 0 sets none.
	MaxHold time.Duration
	// RetryHung releases the claims of a handler that still runs 5 s after its max_hold, which spends an attempt and frees
	// the lock key. The retry, or the next job with that key, can then overlap the hung handler.
	RetryHung bool
	// BatchSize is the lane's batch size, 1 to 1000. The worker then polls only when it has room for a whole batch.
	// With 0 it polls as soon as it has any room, so one small batch can make the later ones small too.
	BatchSize int
}

// Run claims and handles due jobs until ctx ends. It then drains: it stops claiming,
// releases unstarted claims as NOT_STARTED, and returns nil once all handlers have
// returned and their claims are released. A non-retryable error, such as an unknown
// pool, also ends it. A rejected credential does so only at the first poll, because a node may get a
// rotated token later than the worker. If admit is unavailable, it waits up to 30 s more for the
// releases that the client repeats in the background.
//
// A handler that still runs 5 s after its max_hold or a revocation is abandoned: it no longer
// counts against Concurrency, and Run does not wait for it. After max_hold, its claim is still renewed, unless
// RetryHung is set.
// Once ten times Concurrency such handlers are running, Run drains for at most 15 s and returns an error. Exit the process then.
func (w *Worker) Run(ctx context.Context) error {
	if err := w.checkBatches(); err != nil {
		return err
	}
	handlers, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)
	if w.DrainTimeout > 0 {
		defer context.AfterFunc(ctx, func() {
			if sleep(handlers, w.DrainTimeout) == nil {
				stop(ErrDrained)
			}
		})()
	}
	r := &run{Worker: w, log: cmp.Or(w.Log, slog.Default()), handlers: handlers, slots: make(chan struct{}, max(w.Concurrency, w.BatchSize, 1))}
	return r.pollAndDrain(ctx, stop)
}

// run is the state of one call of Worker.Run.
type run struct {
	*Worker
	log      *slog.Logger
	handlers context.Context
	slots    chan struct{} // a semaphore, with one element for each claim that is requested or held
	freeing  sync.Mutex    // keeps a poll from seeing only part of a batch's slots as free
	working  sync.WaitGroup
	hung     atomic.Int64 // abandoned handlers that still run
	halt     context.CancelCauseFunc
	// failed is the last poll's request if that poll failed. Repeating its request ID recovers any claims that it made.
	failed *admitv1.NextDueRequest
}

// poll claims jobs for the free slots and starts their handlers, until ctx ends or a call fails permanently.
func (r *run) poll(ctx context.Context) error {
	for authenticated := false; ; {
		n := r.reserve(ctx)
		if n == 0 {
			return nil
		}
		asked := time.Now()
		batches, err := r.claim(ctx, n)
		for _, batch := range batches {
			n -= len(batch)
			r.start(ctx, batch)
		}
		r.free(n)
		authenticated = authenticated || err == nil
		switch {
		case ctx.Err() != nil:
			return nil
		case authenticated && rejectsCredential(err):
			r.log.Error("admit rejected the worker's credential, trying again", "pool", r.Pool, "error", err)
			_ = sleep(ctx, withJitter(time.Second))
		case err != nil && !isTransient(err):
			return err
		case err != nil:
			r.log.Warn("claiming jobs failed, trying again", "pool", r.Pool, "error", err)
			_ = sleep(ctx, withJitter(pollPause))
		case len(batches) == 0 && time.Since(asked) < pollFor/2:
			_ = sleep(ctx, withJitter(pollPause))
		}
	}
}

// reserve waits for enough free slots for a poll, and takes as many as the poll can use. It returns 0
// when ctx has ended.
func (r *run) reserve(ctx context.Context) (n int) {
	if ctx.Err() != nil {
		return 0
	}
	least, most := r.pollSize()
	for range least {
		select {
		case r.slots <- struct{}{}:
		case <-ctx.Done():
			return 0
		}
	}
	r.freeing.Lock()
	defer r.freeing.Unlock()
	for n = least; n < most; n++ {
		select {
		case r.slots <- struct{}{}:
		default:
			return n
		}
	}
	return n
}

func (r *run) free(slots int) {
	r.freeing.Lock()
	defer r.freeing.Unlock()
	for range slots {
		<-r.slots
	}
}

// claim asks for up to n claims, waits for the first, and groups them by batch.
func (r *run) claim(ctx context.Context, n int) ([][]*Claim, error) {
	req := &admitv1.NextDueRequest{
		Pool: r.Pool, MaxItems: int32(n), Lanes: r.Lanes, Categories: r.Categories, Tenant: r.Tenant,
		WorkerId: cmp.Or(r.ID, processName()), Ttl: optionalDuration(r.TTL), RequestId: r.Client.NewRetryID(unlimited),
		MaxWait: optionalDuration(pollFor), Batch: r.BatchHandler != nil, MaxHold: optionalDuration(r.MaxHold),
	}
	if r.failed != nil { // repeat the failed poll; its claims fit in the slots that are reserved now
		req.RequestId, req.MaxItems = r.failed.GetRequestId(), r.failed.GetMaxItems()
	}
	claims, err := r.ask(ctx, req)
	r.failed = nil
	if err != nil {
		r.failed = req
	}
	if err == nil || ctx.Err() == nil {
		return claims, err
	}
	// The call was cancelled in flight, so any claims that it made would be held until they expire. Repeat it with the
	// same request_id to get them.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWithin)
	defer cancel()
	req.MaxWait = nil
	return r.ask(ctx, req)
}

// ask sends one NextDue, with retries, and groups the claims by batch.
func (r *run) ask(ctx context.Context, req *admitv1.NextDueRequest) ([][]*Claim, error) {
	var (
		resp  *admitv1.NextDueResponse
		asked time.Time
	)
	// A retry waits only for the rest of the poll's time.
	until := time.Now().Add(req.GetMaxWait().AsDuration())
	err := r.Client.retryFrom(ctx, until, func(ctx context.Context) (err error) {
		asked = time.Now()
		req.MaxWait = optionalDuration(max(until.Sub(asked), 0))
		resp, err = r.Client.admission.NextDue(ctx, req)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("claim jobs of pool %q: %w", r.Pool, err)
	}
	claims := make([]*Claim, 0, len(resp.GetClaims()))
	for _, c := range resp.GetClaims() {
		claims = append(claims, &Claim{
			Permit: newPermit(c.GetPermit(), resp.GetShedding(), asked), Key: c.GetKey(),
			Category: c.GetCategory(), Route: c.GetRoute(), Group: c.GetGroup(),
			DueAt: c.GetDueAt().AsTime(), Attempt: int(c.GetAttempt()), CatchUp: c.GetCatchUp(),
			Cost: max(c.GetCost(), 1), Costs: optionalAmounts(c.GetCosts()),
		})
	}
	r.refresh(ctx, resp.GetReplayed(), claims)
	return groupByBatch(resp, claims), nil
}

// refresh renews the claims that arrived already due for renewal.
func (r *run) refresh(ctx context.Context, replayed bool, claims []*Claim) {
	permits := make([]*Permit, len(claims))
	for i, c := range claims {
		permits[i] = c.Permit
	}
	if err := r.Client.refresh(ctx, byKeeper, replayed, permits...); err != nil && ctx.Err() == nil {
		r.log.Warn("renewing new claims failed", "pool", r.Pool, "error", err)
	}
}

// work handles the claims of one batch and releases them.
// If the worker is stopping or a claim may have expired, that claim is released as NOT_STARTED instead.
func (r *run) work(ctx context.Context, batch []*Claim, vacate func()) {
	var releases sync.WaitGroup
	defer releases.Wait()
	var started []*Claim
	for _, c := range batch {
		if ctx.Err() == nil && c.usable() {
			started = append(started, c)
		} else {
			releases.Go(func() { r.report(ctx, c, NotStarted{}) })
		}
	}
	if len(started) > 0 {
		newTask(r, started).handle(ctx, vacate)
	}
}

// isTransient reports whether an error is transient, so that a later call may succeed although retries failed.
func isTransient(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted, codes.Canceled, codes.Internal, codes.Unknown:
		return true
	default:
		return false
	}
}
