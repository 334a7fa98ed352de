package server

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

// Over HTTP a read answers what it answers over gRPC.
func TestReadsOverHTTP(t *testing.T) {
	h, _ := startWithPolicy(t)
	handler := h.server.HTTP(nil)
	withEvents := apitest.Policy()
	withEvents.Pools[0].Events, withEvents.Pools[0].Usage = &admitv1.Events{}, &admitv1.UsageLedger{}
	if _, err := h.Policy.ApplyPolicy(apitest.Soon(t), &admitv1.ApplyPolicyRequest{Policy: withEvents}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Acquire(apitest.Soon(t), &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", Category: "otp"}); err != nil {
		t.Fatal(err)
	}
	job := &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{
		{Tenant: "acme", Key: "job", Due: &admitv1.EntrySpec_DueIn{DueIn: durationpb.New(time.Hour)}},
	}}
	if _, err := h.Due.Schedule(apitest.Soon(t), job); err != nil {
		t.Fatal(err)
	}
	want, err := h.Status.QueueHealth(apitest.Soon(t), &admitv1.QueueHealthRequest{Pool: "email"})
	if err != nil {
		t.Fatal(err)
	}
	w := apitest.Post(handler, admitv1.StatusService_QueueHealth_FullMethodName, `{"pool": "email"}`)
	var got admitv1.QueueHealthResponse
	if err := protojson.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK || !proto.Equal(&got, want) {
		t.Errorf("got %d %s, %v, want %v", w.Code, w.Body, err, want)
	}
	for method := range uiMethods { //unordered: each by itself
		body := `{}`
		if strings.Contains(method, "StatusService") && !strings.HasSuffix(method, "QueueHealth") || strings.Contains(method, "EventService") ||
			strings.Contains(method, "DueWorkService") || strings.Contains(method, "UsageService") {
			body = `{"pool": "email"}`
		}
		if strings.HasSuffix(method, "GetTenant") || strings.HasSuffix(method, "Explain") || strings.HasSuffix(method, "ListGroups") {
			body = `{"pool": "email", "tenant": "acme"}`
		}
		if strings.HasSuffix(method, "GetEntry") {
			body = `{"pool": "email", "tenant": "acme", "key": "job"}`
		}
		if w := apitest.Post(handler, method, body); w.Code != http.StatusOK {
			t.Errorf("%s: got %d %s", method, w.Code, w.Body)
		}
		if _, err := answerOf(method); err != nil {
			t.Errorf("%s: %v", method, err)
		}
	}
	families, err := h.Reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if n := len(f.GetMetric()); f.GetName() == "admit_http_calls_total" && n != len(uiMethods) {
			t.Errorf("%d methods are counted, want %d", n, len(uiMethods))
		}
	}
}

// An answer that came encoded from the leader is shown like one of this node's.
func TestAnswersOfTheLeaderAreShown(t *testing.T) {
	data, err := proto.Marshal(&admitv1.GetPolicyResponse{Revision: 7})
	if err != nil {
		t.Fatal(err)
	}
	got, err := encodeJSON(admitv1.PolicyService_GetPolicy_FullMethodName, encoded(data))
	if err != nil || !strings.Contains(string(got), `"7"`) {
		t.Errorf("got %s, %v", got, err)
	}
}
