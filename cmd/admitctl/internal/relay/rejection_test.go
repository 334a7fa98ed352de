package relay

import (
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// UPGRADE_REQUIRED names no row, and the row that needs the upgrade must not block or fail the others.
func TestUpgradeRequiredFailsARowOnlyWhenItIsAlone(t *testing.T) {
	st, err := status.New(codes.FailedPrecondition, "upgrade").WithDetails(&errdetails.ErrorInfo{Reason: "UPGRADE_REQUIRED"})
	if err != nil {
		t.Fatal(err)
	}
	f, specs := failureOf(st.Err()), []*admitv1.EntrySpec{{}, {}}
	alone, together := blame(f, []int64{1}, specs[:1]), blame(f, []int64{1, 2}, specs)
	if !f.rejected() || len(alone.failed) != 1 || len(together.failed) != 0 {
		t.Errorf("rejected is %v, and %v failed alone and %v together", f.rejected(), alone.failed, together.failed)
	}
}
