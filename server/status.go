package server

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/protoadapt"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/forward"
	"github.com/admitd/admit/server/internal/authz"
	"github.com/admitd/admit/server/internal/convert"
)

const errorDomain = "admit"

// callError is a failed call: the status sent to the client, and the underlying cause, which is
// only logged.
type callError struct {
	sent  *status.Status
	cause error
}

// GRPCStatus returns the status that gRPC sends to the client.
func (e *callError) GRPCStatus() *status.Status { return e.sent }

// Error returns the cause's text, for the log.
func (e *callError) Error() string { return e.cause.Error() }

// Unwrap hides io.EOF, which the logging middleware would report as success.
func (e *callError) Unwrap() error {
	if errors.Is(e.cause, io.EOF) {
		return nil
	}
	return e.cause
}

// statusError converts an error to a gRPC status error, unless it already is one. retrySafe means
// that sending the call again has no second effect.
func statusError(err error, retrySafe bool) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return &callError{sent: newStatus(err, retrySafe), cause: err}
}

// writeStatus converts a status error to its form in a session response.
func writeStatus(err error) *admitv1.CallStatus {
	p := status.Convert(err).Proto()
	return &admitv1.CallStatus{Code: p.GetCode(), Message: p.GetMessage(), Details: p.GetDetails()}
}

func newStatus(err error, retrySafe bool) *status.Status {
	var (
		fields     *convert.FieldError
		undecided  *admission.Error
		notLeader  *raftstore.NotLeaderError
		overloaded *raftstore.OverloadedError
		oldData    *raftstore.OldDataError
		denied     *authz.DeniedError
		noMemory   *eventMemoryError
	)
	switch {
	// This case comes first. If part of a call may have had effect, the error can also wrap the reason that the
	// rest failed, which would match a later case.
	case errors.Is(err, raftstore.ErrOutcomeUnknown), errors.Is(err, forward.ErrLost):
		return unknownOutcome(retrySafe)
	case errors.Is(err, errUnauthenticated):
		return build(codes.Unauthenticated, admitv1.ErrorReason_ERROR_REASON_UNAUTHENTICATED,
			"authentication failed; send a valid bearer token or client certificate", nil)
	case errors.Is(err, errNeedsAdminToken):
		return build(codes.Unauthenticated, admitv1.ErrorReason_ERROR_REASON_UNAUTHENTICATED, err.Error(), nil)
	case errors.As(err, &denied) && denied.UntilPolicyEdit:
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_PERMISSION_DENIED, denied.Error(), nil, retryIn(retryLater))
	case errors.As(err, &denied):
		return build(codes.PermissionDenied, admitv1.ErrorReason_ERROR_REASON_PERMISSION_DENIED, denied.Error(), meta("field", denied.Field))
	case errors.Is(err, errPermissionsChanged):
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_PERMISSIONS_CHANGED, err.Error(), nil, retryIn(retryElsewhere))
	case errors.As(err, &fields):
		return fieldStatus(fields)
	case errors.As(err, &undecided) && coreCode(undecided.Reason) != codes.Internal:
		return coreStatus(undecided)
	case errors.As(err, &notLeader):
		message := "this node is not the leader"
		if errors.Is(err, forward.ErrNotSent) {
			message += ", and cannot forward the call to the leader's API at " + notLeader.LeaderAddr + "; retry, or call the leader directly"
		}
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_NOT_LEADER, message,
			meta("leader_addr", notLeader.LeaderAddr, "leader_id", notLeader.LeaderID), retryIn(retryElsewhere))
	case errors.As(err, &oldData): // another node may be able to serve
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_UPGRADE_REQUIRED, oldData.Error(),
			meta("feature_level", strconv.Itoa(int(oldData.Level))), retryIn(retryLater))
	case errors.As(err, &overloaded):
		return overloadedStatus(overloaded.RetryAfter)
	case errors.As(err, &noMemory):
		return build(codes.ResourceExhausted, admitv1.ErrorReason_ERROR_REASON_OVERLOADED, noMemory.Error(),
			meta("limit", "memory", "field", "events["+strconv.Itoa(noMemory.index)+"].tenant"), retryIn(memoryRetry))
	case errors.Is(err, raftstore.ErrUnknownMember):
		return build(codes.NotFound, admitv1.ErrorReason_ERROR_REASON_MEMBER_NOT_FOUND, err.Error(), nil)
	case errors.Is(err, raftstore.ErrMembership):
		return build(codes.FailedPrecondition, admitv1.ErrorReason_ERROR_REASON_MEMBERSHIP, err.Error(), nil)
	case errors.Is(err, forward.ErrBusy):
		return overloadedStatus(retryLater)
	case errors.Is(err, forward.ErrTooLarge):
		return status.New(codes.ResourceExhausted, "the request is too large; nothing was changed")
	case errors.Is(err, errNoNode):
		return status.New(codes.PermissionDenied, errNoNode.Error())
	case errors.Is(err, errNoMethod):
		return status.New(codes.Unimplemented, errNoMethod.Error())
	case errors.Is(err, raftstore.ErrNoQuorum):
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_NO_QUORUM, "the cluster has no leader",
			nil, retryIn(retryElsewhere))
	case errors.Is(err, raftstore.ErrShuttingDown):
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_SHUTTING_DOWN, "this node is shutting down",
			nil, retryIn(retryLater))
	case errors.Is(err, context.DeadlineExceeded):
		return status.New(codes.DeadlineExceeded, "the call's deadline passed before it was decided; nothing was changed")
	case errors.Is(err, context.Canceled):
		return status.New(codes.Canceled, "the call was cancelled before it was decided; nothing was changed")
	}
	return build(codes.Internal, admitv1.ErrorReason_ERROR_REASON_INTERNAL, "internal error; see the node's log", nil)
}

// foundNoLeader reports whether a call had no effect because no leader was ready, according
// to this node or to the node that the call was forwarded to.
func foundNoLeader(err error) bool {
	if err == nil || errors.Is(err, raftstore.ErrOutcomeUnknown) || errors.Is(err, forward.ErrLost) {
		return false
	}
	if st, ok := status.FromError(err); ok && st.Code() == codes.Unavailable {
		for _, detail := range st.Details() {
			if info, ok := detail.(*errdetails.ErrorInfo); ok {
				return info.GetReason() == "NO_QUORUM" || info.GetReason() == "NOT_LEADER"
			}
		}
	}
	return errors.Is(err, raftstore.ErrNoQuorum) || errors.As(err, new(*raftstore.NotLeaderError))
}

// cancelledByLeader reports whether the leader cancelled a call because it was abandoned. Such a call had
// no effect.
func cancelledByLeader(err error) bool { return status.Code(err) == codes.Canceled }

func overloadedStatus(after time.Duration) *status.Status {
	return build(codes.ResourceExhausted, admitv1.ErrorReason_ERROR_REASON_OVERLOADED,
		"the server has too many calls queued; nothing was decided", nil, retryIn(after))
}

// unknownOutcome returns the status for a call that may have had effect. It uses UNAVAILABLE only
// if a retry is harmless, because proxies and clients retry that code automatically.
func unknownOutcome(retrySafe bool) *status.Status {
	if retrySafe {
		return build(codes.Unavailable, admitv1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
			"the call may or may not have had effect; send the same call again", nil, retryIn(retryElsewhere))
	}
	return build(codes.Aborted, admitv1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
		"the call may or may not have had effect", nil)
}

// coreCode returns the gRPC code for an error reason of the admission engine.
func coreCode(r admission.ErrorReason) codes.Code {
	switch r {
	case admission.InvalidField, admission.UnknownCategory, admission.PolicyInvalid:
		return codes.InvalidArgument
	case admission.PoolNotFound, admission.EntryNotFound, admission.RevisionNotFound, admission.TargetNotFound, admission.UnknownTenant:
		return codes.NotFound
	case admission.RevisionConflict, admission.RequestMismatch, admission.StaleRequest, admission.InUse,
		admission.LimitReached, admission.NotShared, admission.UpgradeRequired, admission.EventsDisabled, admission.UsageDisabled, admission.StreamChanged,
		admission.PoolMoved, admission.MoveConflict:
		return codes.FailedPrecondition
	case admission.EventsExpired, admission.OffsetAhead:
		return codes.OutOfRange
	default:
		return codes.Internal
	}
}

func coreStatus(e *admission.Error) *status.Status {
	code := coreCode(e.Reason)
	reason := admitv1.ErrorReason(admitv1.ErrorReason_value["ERROR_REASON_"+string(e.Reason)])
	if code != codes.InvalidArgument || e.Field == "" {
		return build(code, reason, e.Text(), meta(e.Meta...))
	}
	found := &convert.FieldError{Violations: []admission.Violation{{Field: e.Field, Message: e.Text()}}}
	return build(code, reason, found.Error(), meta(e.Meta...), badRequest(found.Violations))
}

// listCategoriesInError appends the valid categories to the message of an UNKNOWN_CATEGORY error, if the caller
// may read the pool's policy. It returns any other error unchanged. It does not add them to the field violation,
// because proxies pass that on to their own callers, who may not be allowed to read the policy.
func (a *authorizer) listCategoriesInError(ctx context.Context, err error) error {
	if !errors.As(err, new(*admission.Error)) && status.Code(err) != codes.InvalidArgument {
		return err
	}
	st := status.Convert(statusError(err, false))
	for _, detail := range st.Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.GetReason() == string(admission.UnknownCategory) {
			extended := st.Proto()
			extended.Message += a.validCategories(ctx, info.GetMetadata()["pool"])
			return &callError{sent: status.FromProto(extended), cause: err}
		}
	}
	return err
}

func fieldStatus(e *convert.FieldError) *status.Status {
	reason := admitv1.ErrorReason(admitv1.ErrorReason_value["ERROR_REASON_"+string(e.Reason)])
	details := badRequest(e.Violations)
	message := e.Error()
	if told := len(details.GetFieldViolations()); told < len(e.Violations) {
		message = strconv.Itoa(len(e.Violations)) + " fields are invalid, the first " + strconv.Itoa(told) + " are listed; " + message
	}
	return build(codes.InvalidArgument, reason, message, nil, details)
}

func build(code codes.Code, reason admitv1.ErrorReason, message string, metadata map[string]string,
	details ...protoadapt.MessageV1,
) *status.Status {
	st := status.New(code, clip(message))
	info := &errdetails.ErrorInfo{
		Reason:   strings.TrimPrefix(reason.String(), "ERROR_REASON_"),
		Domain:   errorDomain,
		Metadata: metadata,
	}
	full, err := st.WithDetails(append([]protoadapt.MessageV1{info}, details...)...)
	if err != nil {
		// A detail could not be marshalled. Send the code and message without details.
		return st
	}
	return full
}

// writeHTTPError sends a status as JSON.
func writeHTTPError(w http.ResponseWriter, err error) {
	writeHTTPErrorAs(w, httpCode(status.Code(err)), err)
}

func writeHTTPErrorAs(w http.ResponseWriter, code int, err error) {
	st := status.Convert(err)
	for _, detail := range st.Details() {
		if retry, ok := detail.(*errdetails.RetryInfo); ok {
			w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(retry.GetRetryDelay().AsDuration().Seconds()))))
		}
	}
	switch st.Code() {
	case codes.Unauthenticated:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case codes.ResourceExhausted:
		w.Header().Set("Connection", "close") // an idle connection would still count against the listener's limit
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	body, _ := protojson.Marshal(st.Proto()) // cannot fail: all detail types are registered
	_, _ = w.Write(body)                     // fails only if the caller has left
}

func httpCode(code codes.Code) int {
	switch code {
	case codes.InvalidArgument, codes.FailedPrecondition, codes.OutOfRange:
		return http.StatusBadRequest
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.NotFound:
		return http.StatusNotFound
	case codes.Aborted:
		return http.StatusConflict
	case codes.Unimplemented:
		return http.StatusNotImplemented
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests
	case codes.Unavailable, codes.Canceled:
		return http.StatusServiceUnavailable
	case codes.DeadlineExceeded:
		return http.StatusGatewayTimeout
	default:
		return http.StatusInternalServerError
	}
}

// ending returns the name of a call's status code, and the level to log it at.
func ending(err error) (code string, level logging.Level) {
	c := status.Code(err)
	if c > codes.Unauthenticated {
		c = codes.Unknown
	}
	return c.String(), logLevel(c)
}

// spanStatus returns the status code for a call's span. fault is true if the server, not the
// caller, caused the failure.
func spanStatus(err error) (code int, fault bool) {
	c := status.Code(err)
	switch c {
	case codes.Unknown, codes.DeadlineExceeded, codes.Unimplemented, codes.Internal, codes.Unavailable, codes.DataLoss:
		fault = true
	}
	return int(c), fault
}

// hopCode is the status code on the span of a forwarded call that failed, on the way or at the leader.
func hopCode(err error) int { return int(status.Code(statusError(err, true))) }

// logLevel returns the log level for a call's status. Calls refused during a leader change are at
// debug level: the node logs the change once, and metrics count them.
func logLevel(code codes.Code) logging.Level {
	switch code {
	case codes.OK, codes.Canceled, codes.Unavailable:
		return logging.LevelDebug
	case codes.Unauthenticated, codes.PermissionDenied: // the audit log has them, at a limited rate
		return logging.LevelDebug
	case codes.Internal, codes.Unknown, codes.DataLoss:
		return logging.LevelError
	case codes.Aborted, codes.ResourceExhausted:
		return logging.LevelWarn
	default:
		return logging.LevelInfo
	}
}

// writeForwardAuthError writes a status error for a gateway, which may show it to its client. A gateway may be set
// up to let requests through on 503. So no error that a client can cause gets that status, not even overload, or
// the client could bypass its limit.
func writeForwardAuthError(w http.ResponseWriter, err error, badHeader bool) {
	s := status.Convert(err)
	code, text := http.StatusInternalServerError, "the rate limiter failed; see its log"
	switch s.Code() {
	case codes.InvalidArgument:
		text = s.Message()
		if badHeader {
			code = http.StatusBadRequest
		}
	case codes.Unauthenticated, codes.PermissionDenied: // a 401 would blame the client's credential
		text = "the rate limiter refused the gateway's credential; use one with role dispatcher for this pool"
		if s.Message() == errReadOnly.Error() {
			text = "the rate limiter has no credentials, so it is read-only for a gateway; set its tokens_file, or http_read_only: false"
		}
	case codes.FailedPrecondition:
		if isPoolFull(err) {
			text = "the rate limiter is full; see its log"
		}
	case codes.ResourceExhausted:
		w.Header().Set("Retry-After", "1")
		code, text = http.StatusTooManyRequests, "the rate limiter is overloaded"
	case codes.Unavailable, codes.Aborted, codes.DeadlineExceeded:
		code, text = http.StatusServiceUnavailable, "the rate limiter is unavailable"
	}
	http.Error(w, text, code)
}

// receiveError returns the status of a request that did not arrive whole.
func receiveError(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Errorf(codes.Internal, "receive the request: %v", err)
}

// errTooLargeDecompressed is tooLargeError for a compressed request, whose full size is never learned.
var errTooLargeDecompressed = status.Errorf(codes.ResourceExhausted, "the request is larger than max %d after decompression; send fewer items", maxReceiveBytes)

// tooLargeError has the code that gRPC gives to other methods' requests of that size.
func tooLargeError(size int) error {
	return status.Errorf(codes.ResourceExhausted, "the request has %d bytes, larger than max %d; send fewer items", size, maxReceiveBytes)
}
