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
	"github.com/admitd/admit/internal/rpc/errinfo"
	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/rpc/repeat"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// idHeader is where a worker is told the request_id that its call was given here.
const idHeader = "admit-request-id"

// upstream makes the calls of workers to the cluster.
type upstream struct {
	client  *client.Client
	gate    *gate
	retries prometheus.Counter
}

// acquire asks for a permit.
func (u *upstream) acquire(ctx context.Context, in *admitv1.AcquireRequest) (resp *admitv1.AcquireResponse, err error) {
	wait := waitWithin(ctx, in.GetMaxWait().AsDuration())
	asking, end := u.during(ctx, wait)
	defer end()
	// With total_wait, the worker needs an ID of its own. The cluster says so.
	if in.GetTotalWait() == nil && (unnamed(in) || in.GetRequestId() == "" && splits(wait)) {
		in = u.named(in, wait)
		tell(ctx, in.GetRequestId())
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

// waitWithin shortens a wait that is split to its caller's deadline, as the cluster does for a single call.
func waitWithin(ctx context.Context, wait time.Duration) time.Duration {
	if !splits(wait) {
		return wait
	}
	return longwait.Within(ctx, wait)
}

// batchAcquire asks for many.
func (u *upstream) batchAcquire(ctx context.Context, in *admitv1.BatchAcquireRequest) (resp *admitv1.BatchAcquireResponse, err error) {
	wait := longestWait(in)
	all := &admitv1.BatchAcquireRequest{Requests: make([]*admitv1.AcquireRequest, len(in.GetRequests()))}
	for i, r := range in.GetRequests() {
		if all.Requests[i] = r; unnamed(r) {
			all.Requests[i] = u.named(r, wait)
		}
	}
	asking, end := u.during(ctx, wait)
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

// acquireOnce asks for tokens alone. There is nothing to give back, so that the call ends
// with its worker.
func (u *upstream) acquireOnce(ctx context.Context, in *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error) {
	if splits(in.GetMaxWait().AsDuration()) {
		return u.acquire(ctx, in)
	}
	asking, end := u.with(ctx, in.GetMaxWait().AsDuration())
	defer end()
	var resp *admitv1.AcquireResponse
	err := u.once(asking, func(ctx context.Context) (err error) {
		resp, err = u.client.Permits().Acquire(ctx, in)
		return err
	})
	return resp, u.gate.explain(ctx, err)
}

// batchAcquireOnce is acquireOnce for many.
func (u *upstream) batchAcquireOnce(ctx context.Context, in *admitv1.BatchAcquireRequest) (*admitv1.BatchAcquireResponse, error) {
	asking, end := u.with(ctx, longestWait(in))
	defer end()
	var resp *admitv1.BatchAcquireResponse
	err := u.once(asking, func(ctx context.Context) (err error) {
		resp, err = u.client.Admission().BatchAcquire(ctx, in)
		return err
	})
	return resp, u.gate.explain(ctx, err)
}

// with is the context of a call that ends with its worker, and when the sidecar stops if
// it may be held open.
func (u *upstream) with(ctx context.Context, wait time.Duration) (asking context.Context, end func()) {
	if wait > 0 {
		return u.gate.hold(ctx)
	}
	return ctx, func() {}
}

// nextDue claims entries.
func (u *upstream) nextDue(ctx context.Context, in *admitv1.NextDueRequest) (resp *admitv1.NextDueResponse, err error) {
	wait := waitWithin(ctx, in.GetMaxWait().AsDuration())
	asking, end := u.during(ctx, wait)
	defer end()
	if in.GetRequestId() == "" {
		in = proto.CloneOf(in)
		in.RequestId = u.client.NewRetryID(wait)
		tell(ctx, in.GetRequestId())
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

// during is the context of a call. One that may be held open ends with its worker, and
// when the sidecar stops. Any other goes on without its worker until its deadline: what it
// is granted can then be given back.
func (u *upstream) during(ctx context.Context, wait time.Duration) (asking context.Context, end func()) {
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

// once makes a call whose repetition may have the effect of two. It is sent again only
// where the cluster says that it was too busy to look at it, or rejects the token.
func (u *upstream) once(ctx context.Context, call func(context.Context) error) (err error) {
	// Ignore the client's short per-attempt timeout, which is meant for retryable calls.
	_ = u.retry(ctx, 0, func(context.Context) error {
		err = u.client.Attempt(ctx, func(ctx context.Context) error { return reauthenticate(ctx, call) })
		if errinfo.Reason(err) == errinfo.Overloaded {
			return err
		}
		return nil
	})
	return err
}

// retry is the client's, and counts what is sent again.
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

// unnamed reports whether the sidecar gives an Acquire a request_id, so that it can be
// retried. A rate-only request without settle gets none: only a few tokens are at stake, and
// the cluster would have to remember each ID.
func unnamed(r *admitv1.AcquireRequest) bool {
	return r.GetRequestId() == "" && !r.GetDryRun() && (!r.GetRateOnly() || r.GetSettle())
}

// named is a request with an id.
func (u *upstream) named(r *admitv1.AcquireRequest, wait time.Duration) *admitv1.AcquireRequest {
	r = proto.CloneOf(r)
	r.RequestId = u.client.NewRetryID(wait)
	return r
}

// tell says in the answer's header which id a call was given. One on a session has none.
func tell(ctx context.Context, id string) {
	if grpc.ServerTransportStreamFromContext(ctx) != nil {
		_ = grpc.SetHeader(ctx, metadata.Pairs(idHeader, id)) // fails where nobody is told any more
	}
}
