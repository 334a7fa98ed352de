package sidecar

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/errinfo"
)

// refusalRetryDelay is the retry delay in the retryable errors that the sidecar itself creates.
const refusalRetryDelay = 100 * time.Millisecond

var (
	errManyCalls = errinfo.New(codes.ResourceExhausted, errinfo.Overloaded,
		"the sidecar has too many calls in flight; the request was not sent", refusalRetryDelay)
	errManyPermits = errinfo.New(codes.ResourceExhausted, errinfo.Overloaded,
		"the sidecar has reached max_permits; the request was not sent", refusalRetryDelay)
	errStopping = errinfo.New(codes.Unavailable, errinfo.ShuttingDown, "the sidecar is stopping", refusalRetryDelay)
)

// workerError translates a cluster error for a worker. A rejected client certificate becomes
// UNAUTHENTICATED. The leader's address is removed, so that the worker does not bypass the
// sidecar. An unknown outcome becomes ABORTED if the worker cannot retry safely, as when it
// lacks the request ID that the cluster saw.
func workerError(ctx context.Context, err error, repeatable bool) error {
	st, reason := status.Convert(err), errinfo.Reason(err)
	switch {
	case errinfo.CertificateRejected(err):
		return errinfo.New(codes.Unauthenticated, errinfo.Unauthenticated, "the cluster rejected the sidecar's client certificate", 0)
	case reason == errinfo.NotLeader, unreached(err):
		return errinfo.New(codes.Unavailable, errinfo.NotLeader, "no leader was found", refusalRetryDelay)
	case mayHaveEffect(err) && (st.Code() != codes.DeadlineExceeded || hasTime(ctx)):
		if repeatable {
			return errinfo.New(codes.Unavailable, errinfo.OutcomeUnknown,
				"the call may or may not have taken effect; retry the same call", refusalRetryDelay)
		}
		return errinfo.New(codes.Aborted, errinfo.OutcomeUnknown, "the call may or may not have taken effect", 0)
	}
	return err
}

// unreached reports whether a call was never sent because no node could be dialed. gRPC shows this only in the
// message text.
func unreached(err error) bool {
	st := status.Convert(err)
	return st.Code() == codes.Unavailable && strings.Contains(st.Message(), "Error while dialing")
}

// mayHaveEffect reports whether a failed call may have been applied: either a node said so, or the connection
// broke or timed out without a reason from a node.
func mayHaveEffect(err error) bool {
	switch code := status.Code(err); errinfo.Reason(err) {
	case errinfo.OutcomeUnknown:
		return true
	case "":
		return code == codes.DeadlineExceeded || (code == codes.Unavailable && !unreached(err))
	}
	return false
}

// verdictOf classifies the error of a release. UNAUTHENTICATED counts as unanswered, so the release is resent: it
// says nothing about the release, and the credential may be replaced.
func verdictOf(err error) verdict {
	switch status.Code(err) {
	case codes.OK:
		return applied
	case codes.InvalidArgument, codes.FailedPrecondition, codes.NotFound, codes.PermissionDenied:
		return rejected
	default:
		return unanswered
	}
}

// hasTime reports whether the worker is still waiting, with no deadline or one over a second away. A
// timeout then means that a node did not respond.
func hasTime(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() == nil && (!ok || time.Until(deadline) > time.Second)
}

func isCancelled(err error) bool { return status.Code(err) == codes.Canceled }

// codeOf returns the gRPC code of err as a metric label.
func codeOf(err error) string {
	code := status.Code(err)
	if code > codes.Unauthenticated { // not a standard code; keep the labels bounded
		code = codes.Unknown
	}
	return code.String()
}

// notPassed returns the error for a service that cannot be forwarded, which is a programming error.
func notPassed(service string, err error) error {
	return fmt.Errorf("forward %s: %w", service, err)
}
