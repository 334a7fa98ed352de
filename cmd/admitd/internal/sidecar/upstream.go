package sidecar

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/failover"
	"github.com/admitd/admit/internal/rpc/errinfo"
	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/rpc/repeat"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// idHeader is the response header that reports the request_id that the sidecar generated for a call.
const idHeader = "admit-request-id"

// upstream forwards workers' calls to the cluster.
type upstream struct {
	client  *client.Client
	gate    *gate
	retries prometheus.Counter
}

// acquire forwards an Acquire, with retries if they are safe. It splits a long wait into several calls.
func (u *upstream) acquire(ctx context.Context, in *admitv1.AcquireRequest) (resp *admitv1.AcquireResponse, err error) {
	wait := waitWithin(ctx, in.GetMaxWait().AsDuration())
	asking, end := u.callContext(ctx, wait)
	defer end()
	// A worker that sets total_wait must supply its own request ID. Add none, so that the cluster reports the
	// mistake.
	if in.GetTotalWait() == nil && (needsRequestID(in) || (in.GetRequestId() == "" && splits(wait))) {
		in = u.withRequestID(in, wait)
		reportRequestID(ctx, in.GetRequestId())
	}
	began := time.Now()
	total := longwait.Wait{Until: began.Add(max(wait, in.GetTotalWait().AsDuration()))}
	err = u.send(asking, wait, repeat.Safe(in), func(ctx context.Context, left time.Duration) (err error) {
		for until := time.Now().Add(left); ; left = max(time.Until(until), 0) {
			req, sent := in, time.Now()
			if splits(wait) {
				req = total.Request(in, min(left, total.NextCall()))
			} else if wait > 0 {
				req = proto.CloneOf(in) // a try that was given up may still be sent
				req.MaxWait = durationpb.New(left)
			}
			resp, err = u.client.Permits().Acquire(ctx, req)
			addWait(resp.GetDecision().GetPermit(), sent.Sub(began))
			if req.GetMaxWait().AsDuration() >= left || !total.Continues(req, sent, resp.GetDecision().GetShed()) {
				return err
			}
		}
	})
	return resp, u.gate.explain(ctx, err)
}

// splits reports whether a worker's wait takes several calls to the cluster, so that none outlasts a load balancer's
// timeout. An invalid wait is left for the cluster to refuse.
func splits(wait time.Duration) bool { return wait > longwait.Call && wait <= time.Minute }

// waitWithin shortens a wait to fit its caller's deadline if the wait takes several calls (see splits). For a
// single call, the cluster does that.
func waitWithin(ctx context.Context, wait time.Duration) time.Duration {
	if !splits(wait) {
		return wait
	}
	return longwait.Within(ctx, wait)
}

// batchAcquire forwards a BatchAcquire. It adds request IDs where needed, so that the call can be retried.
func (u *upstream) batchAcquire(ctx context.Context, in *admitv1.BatchAcquireRequest) (resp *admitv1.BatchAcquireResponse, err error) {
	wait := longestWait(in)
	all := &admitv1.BatchAcquireRequest{Requests: make([]*admitv1.AcquireRequest, len(in.GetRequests()))}
	for i, r := range in.GetRequests() {
		all.Requests[i] = r
		if needsRequestID(r) {
			all.Requests[i] = u.withRequestID(r, wait)
		}
	}
	asking, end := u.callContext(ctx, wait)
	defer end()
	began := time.Now()
	err = u.send(asking, wait, repeat.Safe(all), func(ctx context.Context, left time.Duration) (err error) {
		req := all
		if wait > 0 {
			req = proto.CloneOf(all)
			for _, r := range req.GetRequests() {
				if r.MaxWait != nil {
					r.MaxWait = durationpb.New(min(left, r.GetMaxWait().AsDuration()))
				}
			}
		}
		delay := time.Since(began)
		resp, err = u.client.Admission().BatchAcquire(ctx, req)
		for _, r := range resp.GetResults() {
			addWait(r.GetResponse().GetDecision().GetPermit(), delay)
		}
		return err
	})
	return resp, u.gate.explain(ctx, err)
}

func longestWait(in *admitv1.BatchAcquireRequest) (wait time.Duration) {
	for _, r := range in.GetRequests() {
		wait = max(wait, r.GetMaxWait().AsDuration())
	}
	return wait
}

// acquireOnce forwards a rate-only Acquire as a call that is not idempotent (see once), unless its wait must be
// split. There is no permit to release, so the call is cancelled if its worker leaves.
func (u *upstream) acquireOnce(ctx context.Context, in *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error) {
	if splits(in.GetMaxWait().AsDuration()) {
		return u.acquire(ctx, in)
	}
	asking, end := u.workerContext(ctx, in.GetMaxWait().AsDuration())
	defer end()
	var resp *admitv1.AcquireResponse
	err := u.once(asking, func(ctx context.Context) (err error) {
		resp, err = u.client.Permits().Acquire(ctx, in)
		return err
	})
	return resp, u.gate.explain(ctx, err)
}

// batchAcquireOnce is like acquireOnce, for a batch. It never splits a wait.
func (u *upstream) batchAcquireOnce(ctx context.Context, in *admitv1.BatchAcquireRequest) (*admitv1.BatchAcquireResponse, error) {
	asking, end := u.workerContext(ctx, longestWait(in))
	defer end()
	var resp *admitv1.BatchAcquireResponse
	err := u.once(asking, func(ctx context.Context) (err error) {
		resp, err = u.client.Admission().BatchAcquire(ctx, in)
		return err
	})
	return resp, u.gate.explain(ctx, err)
}

// workerContext returns the context for a call that is cancelled with its worker. If the call may wait, it is also cancelled
// when the sidecar stops.
func (u *upstream) workerContext(ctx context.Context, wait time.Duration) (asking context.Context, end func()) {
	if wait > 0 {
		return u.gate.hold(ctx)
	}
	return ctx, func() {}
}

// nextDue forwards a NextDue, which claims due jobs. It splits a long poll into several calls.
func (u *upstream) nextDue(ctx context.Context, in *admitv1.NextDueRequest) (resp *admitv1.NextDueResponse, err error) {
	wait := waitWithin(ctx, in.GetMaxWait().AsDuration())
	asking, end := u.callContext(ctx, wait)
	defer end()
	if in.GetRequestId() == "" {
		in = proto.CloneOf(in)
		in.RequestId = u.client.NewRetryID(wait)
		reportRequestID(ctx, in.GetRequestId())
	}
	began := time.Now()
	err = u.send(asking, wait, true, func(ctx context.Context, left time.Duration) (err error) {
		for total := (longwait.Wait{Until: time.Now().Add(left)}); ; {
			req, sent := in, time.Now()
			if splits(wait) {
				left = total.NextCall()
			}
			if wait > 0 {
				req = proto.CloneOf(in)
				req.MaxWait = durationpb.New(left)
			}
			resp, err = u.client.Admission().NextDue(ctx, req)
			for _, c := range resp.GetClaims() {
				addWait(c.GetPermit(), sent.Sub(began))
			}
			ranOut := err == nil && len(resp.GetClaims()) == 0 && time.Since(sent) > left/2
			if !splits(wait) || !ranOut || total.NextCall() < longwait.ResponseTime {
				return err
			}
		}
	})
	return resp, u.gate.explain(ctx, err)
}

// callContext returns the context for a call to the cluster. A call that may wait is cancelled with its worker, or when
// the sidecar stops. Any other call continues until its deadline even if the worker leaves, so that the sidecar
// learns of a granted permit and can release it.
func (u *upstream) callContext(ctx context.Context, wait time.Duration) (asking context.Context, end func()) {
	if wait > 0 {
		return u.gate.hold(ctx)
	}
	return u.gate.outlive(ctx)
}

// send makes a call that may block for up to wait. If again is set, the call is idempotent and
// is retried by the client's rules. Each attempt gets the remaining wait. If the retries end
// in UNAVAILABLE, send prefers the first error whose attempt may have taken effect.
func (u *upstream) send(ctx context.Context, wait time.Duration, again bool, call func(ctx context.Context, left time.Duration) error) error {
	if !again {
		return u.once(ctx, func(ctx context.Context) error { return call(ctx, wait) })
	}
	until := time.Now().Add(wait)
	var unknown error
	err := u.retry(ctx, wait, func(ctx context.Context) error {
		err := reauthenticate(ctx, func(ctx context.Context) error { return call(ctx, max(time.Until(until), 0)) })
		if unknown == nil && mayHaveEffect(err) {
			unknown = err
		}
		return err
	})
	if unknown != nil && status.Code(err) == codes.Unavailable {
		return unknown
	}
	return err
}

// once makes a call that is not idempotent. It resends the call only if the cluster did not process it: after
// OVERLOADED or UNAUTHENTICATED.
func (u *upstream) once(ctx context.Context, call func(context.Context) error) (err error) {
	// Ignore the client's short per-attempt timeout, which is meant for retryable calls.
	_ = u.retry(ctx, 0, func(context.Context) error {
		err = failover.Of(u.client).Health.Attempt(ctx, func(ctx context.Context) error { return reauthenticate(ctx, call) })
		if errinfo.Reason(err) == errinfo.Overloaded {
			return err
		}
		return nil
	})
	return err
}

// retry calls the client's Retry, and counts the retries in a metric.
func (u *upstream) retry(ctx context.Context, wait time.Duration, call func(context.Context) error) error {
	first := true
	return u.client.Retry(ctx, wait, func(ctx context.Context) error {
		if !first {
			u.retries.Inc()
		}
		first = false
		return call(ctx)
	})
}

// needsRequestID reports whether an Acquire needs a request_id from the sidecar, so that it can be
// retried. A rate-only request without settle needs none: only a few tokens are at stake, and
// the cluster would have to remember each ID.
func needsRequestID(r *admitv1.AcquireRequest) bool {
	return r.GetRequestId() == "" && !r.GetDryRun() && (!r.GetRateOnly() || r.GetSettle())
}

// withRequestID returns a copy of r with a generated request ID.
func (u *upstream) withRequestID(r *admitv1.AcquireRequest, wait time.Duration) *admitv1.AcquireRequest {
	r = proto.CloneOf(r)
	r.RequestId = u.client.NewRetryID(wait)
	return r
}

// reportRequestID reports a generated request ID in the response header. Calls on a session have no headers, and are skipped.
func reportRequestID(ctx context.Context, id string) {
	if grpc.ServerTransportStreamFromContext(ctx) != nil {
		_ = grpc.SetHeader(ctx, metadata.Pairs(idHeader, id)) // fails only if the call has ended
	}
}
