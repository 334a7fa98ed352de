// Package errinfo builds and reads the reasons in admit's gRPC statuses.
package errinfo

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Some of the values of admit.v1.ErrorReason that callers act on.
const (
	NotLeader          = "NOT_LEADER"
	OutcomeUnknown     = "OUTCOME_UNKNOWN"
	Overloaded         = "OVERLOADED"
	ShuttingDown       = "SHUTTING_DOWN"
	NotShared          = "NOT_SHARED"
	Unauthenticated    = "UNAUTHENTICATED"
	PermissionsChanged = "PERMISSIONS_CHANGED"
	UnknownTenant      = "UNKNOWN_TENANT"
	EntryNotFound      = "ENTRY_NOT_FOUND"
	InvalidField       = "INVALID_FIELD"
	PoolMoved          = "POOL_MOVED"
	NoQuorum           = "NO_QUORUM"
	OffsetAhead        = "OFFSET_AHEAD"
	PolicyFromFile     = "POLICY_FROM_FILE"
)

// New returns a status with a reason and, unless retryIn is 0, a retry delay.
func New(code codes.Code, reason, message string, retryIn time.Duration) error {
	details := []protoadapt.MessageV1{&errdetails.ErrorInfo{Reason: reason, Domain: "admit"}}
	if retryIn > 0 {
		details = append(details, &errdetails.RetryInfo{RetryDelay: durationpb.New(retryIn)})
	}
	st, err := status.New(code, message).WithDetails(details...)
	if err != nil { // only a message that can't be marshalled comes here
		return status.Error(code, message)
	}
	return st.Err()
}

// Reason returns the reason of a status, or "".
func Reason(err error) string { return infoOf(err).GetReason() }

// Metadata returns the values that come with the reason of a status, or nil.
func Metadata(err error) map[string]string { return infoOf(err).GetMetadata() }

func infoOf(err error) *errdetails.ErrorInfo {
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return info
		}
	}
	return nil
}

// Denied reports whether the cluster rejected the caller's credential for a call.
func Denied(err error) bool {
	return status.Code(err) == codes.Unauthenticated || OutOfScope(err) || CertificateRejected(err)
}

// OutOfScope reports whether the credential is valid but does not allow the call. A batch fails with this error if
// any one of its items is out of scope.
func OutOfScope(err error) bool { return status.Code(err) == codes.PermissionDenied }

// CertificateRejected reports whether a node refused the client certificate in the TLS
// handshake. gRPC reports that as UNAVAILABLE, and keeps only the text of the alert.
func CertificateRejected(err error) bool {
	st := status.Convert(err)
	_, alert, found := strings.Cut(st.Message(), "remote error: tls: ")
	return st.Code() == codes.Unavailable && found && strings.Contains(alert, "certificate")
}

// RejectsField reports whether err names a field of the request as invalid.
func RejectsField(err error, field string) bool {
	for _, d := range status.Convert(err).Details() {
		if bad, ok := d.(*errdetails.BadRequest); ok {
			return slices.ContainsFunc(bad.GetFieldViolations(), func(v *errdetails.BadRequest_FieldViolation) bool { return v.GetField() == field })
		}
	}
	return false
}
