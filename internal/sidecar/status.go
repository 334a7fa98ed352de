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

// comeBack is when to try again what the sidecar itself refused.
const comeBack = 100 * time.Millisecond

var (
	errManyCalls = errinfo.New(codes.ResourceExhausted, errinfo.Overloaded,
		"the sidecar has too many calls in flight; the request was not sent", comeBack)
	errManyPermits = errinfo.New(codes.ResourceExhausted, errinfo.Overloaded,
		"the sidecar has reached max_permits; the request was not sent", comeBack)
	errStopping = errinfo.New(codes.Unavailable, errinfo.ShuttingDown, "the sidecar is stopping", comeBack)
)

// told translates a cluster error for a worker. A rejected client certificate becomes
// UNAUTHENTICATED. The leader's address is removed, so that the worker does not bypass the
// sidecar. An unknown outcome becomes ABORTED if the worker cannot retry safely, because it
// lacks the request ID that the cluster saw.
func told(ctx context.Context, err error, repeatable bool) error {
	st, reason := status.Convert(err), errinfo.Reason(err)
	switch {
	case errinfo.CertificateRejected(err):
		return errinfo.New(codes.Unauthenticated, errinfo.Unauthenticated, "the cluster rejected the sidecar's client certificate", 0)
	case reason == errinfo.NotLeader, unreached(err):
		return errinfo.New(codes.Unavailable, errinfo.NotLeader, "no leader was found", comeBack)
	case mayHaveEffect(err) && (st.Code() != codes.DeadlineExceeded || hasTime(ctx)):
		if repeatable {
			return errinfo.New(codes.Unavailable, errinfo.OutcomeUnknown,
				"the call may or may not have taken effect; retry the same call", comeBack)
		}
		return errinfo.New(codes.Aborted, errinfo.OutcomeUnknown, "the call may or may not have taken effect", 0)
	}
	return err
}

// unreached says whether a call was not sent, for want of a connection with a node. gRPC
// tells that in words alone.
func unreached(err error) bool {
	st := status.Convert(err)
	return st.Code() == codes.Unavailable && strings.Contains(st.Message(), "Error while dialing")
}

// mayHaveEffect says whether a call that failed may have had effect: a node says that it
// may, or none gave a reason, since the connection broke or it was silent.
func mayHaveEffect(err error) bool {
	switch code := status.Code(err); errinfo.Reason(err) {
	case errinfo.OutcomeUnknown:
		return true
	case "":
		return code == codes.DeadlineExceeded || code == codes.Unavailable && !unreached(err)
	}
	return false
}

// verdictOf classifies the error of a release. A rejected credential is no verdict on it, and may be replaced.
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

// hasTime reports whether the worker's deadline is still over a second away, or unset. A
// timeout then means that a node did not respond.
func hasTime(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() == nil && (!ok || time.Until(deadline) > time.Second)
}

func isCancelled(err error) bool { return status.Code(err) == codes.Canceled }

// codeOf is a call's end as metrics name it.
func codeOf(err error) string {
	code := status.Code(err)
	if code > codes.Unauthenticated { // which a node may have from anywhere
		code = codes.Unknown
	}
	return code.String()
}

// notPassed says that a service can't be passed on, which is a mistake in the program.
func notPassed(service string, err error) error {
	return fmt.Errorf("forward %s: %w", service, err)
}
