// Package longwait splits the wait of an Acquire into calls that are short enough for any load balancer. The request
// stays queued between them; see AcquireRequest.total_wait.
package longwait

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// Call is how long one call waits. Envoy's default route timeout of 15 s is the shortest in common use.
	Call = 10 * time.Second
	// shortestCall keeps a wait from ending between two calls. A shorter remainder is added to the call before.
	shortestCall = 2 * time.Second
	// Longest is the largest total_wait that the API accepts.
	Longest = 366 * 24 * time.Hour
	// ResponseTime is how long before its caller's deadline a wait ends, as on the server.
	ResponseTime = 200 * time.Millisecond
)

// Within shortens a wait so that its response arrives before ctx's deadline.
func Within(ctx context.Context, wait time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return max(min(wait, time.Until(deadline)-ResponseTime), 0)
	}
	return wait
}

// Wait is one request's wait.
type Wait struct {
	// Until is when the whole wait ends.
	Until time.Time

	// queuedAt is when the request was last known not to be granted.
	queuedAt time.Time
}

// NextCall returns how long the next call may wait.
func (w *Wait) NextCall() time.Duration {
	if left := time.Until(w.Until); left <= Call+shortestCall {
		return max(left, 0)
	}
	return Call
}

// Request returns a copy of req for a call that waits up to maxWait. req must have a request ID.
func (w *Wait) Request(req *admitv1.AcquireRequest, maxWait time.Duration) *admitv1.AcquireRequest {
	req = proto.CloneOf(req) // an attempt that was given up may still be sent
	left := max(time.Until(w.Until), 0)
	req.MaxWait, req.TotalWait = durationpb.New(min(maxWait, left)), nil
	if left > maxWait {
		req.TotalWait = durationpb.New(min(left, Longest))
	}
	if req.IssuedAt != nil && !w.queuedAt.IsZero() { // the server rejects an issued_at that is too old
		req.IssuedAt = timestamppb.New(w.queuedAt)
	}
	return req
}

// Continues reports whether the wait should go on with another call, because the shed only means that this call's
// max_wait ran out. sent is when the call was sent.
func (w *Wait) Continues(call *admitv1.AcquireRequest, sent time.Time, shed *admitv1.Shed) bool {
	if !shed.GetQueued() || call.GetTotalWait() == nil {
		return false
	}
	w.queuedAt = sent
	return true
}

// MayWait reports whether a call may block: its request, or one in its batch, has a max_wait above 0.
func MayWait(req any) bool {
	switch req := req.(type) {
	case interface{ GetMaxWait() *durationpb.Duration }:
		return req.GetMaxWait().AsDuration() > 0
	case *admitv1.BatchAcquireRequest:
		return slices.ContainsFunc(req.GetRequests(), func(r *admitv1.AcquireRequest) bool { return MayWait(r) })
	}
	return false
}
