package errinfo

import (
	"strings"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// ReleaseLabel is the metric label of one release in a batch.
func ReleaseLabel(r *admitv1.BatchReleaseResult) string {
	if e := r.GetError(); e != nil {
		return e.GetReason()
	}
	return strings.TrimPrefix(r.GetResponse().GetResult().String(), "LEASE_RESULT_")
}

// FailureLabel is the metric label of a release whose call failed.
func FailureLabel(err error) string {
	if OutOfScope(err) {
		return "denied"
	}
	return "failed"
}
