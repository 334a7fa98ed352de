package apitest

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestReadsOfOldDataFailAndNameTheFix(t *testing.T) {
	store := NewStore()
	store.Unreadable = &raftstore.OldDataError{Level: admission.FloorLevel() - 1}
	h := start(t, store)
	for _, stale := range []bool{false, true} {
		_, err := h.Policy.GetPolicy(t.Context(), &admitv1.GetPolicyRequest{Stale: stale})
		wantCode(t, "read the policy", err, codes.Unavailable)
		if err != nil && !strings.Contains(err.Error(), "admitctl cluster upgrade") {
			t.Errorf("the error does not name the fix: %v", err)
		}
	}
}
