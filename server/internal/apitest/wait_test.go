package apitest

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestReportsReachTheStore(t *testing.T) {
	store := answering(&admission.ReportResult{})
	h := start(t, store)
	in := &admitv1.ReportDemandRequest{Pool: "p", Tenant: "t", Category: "c", Backlog: 7, Ttl: durationpb.New(time.Second)}
	if _, err := h.ReportDemand(Soon(t), in); err != nil {
		t.Fatal(err)
	}
	want := admission.ReportDemand{Pool: "p", Tenant: "t", Category: "c", Backlog: 7, TTL: time.Second}
	if got := store.seen[0].Op.(*admission.ReportDemand); *got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	store.answer = func(raftstore.Request) raftstore.Answer {
		return raftstore.Answer{Result: &admission.ReportResult{Err: &admission.Error{Reason: admission.UnknownCategory, Field: "category"}}}
	}
	_, err := h.ReportDemand(Soon(t), in)
	if got := tell(t, err); got.reason != "UNKNOWN_CATEGORY" || got.fields != "category" {
		t.Errorf("got %+v", got)
	}
}
