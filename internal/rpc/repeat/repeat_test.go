package repeat

import (
	"slices"
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

func TestSafe(t *testing.T) {
	one := int64(1)
	for _, c := range []struct {
		req  proto.Message
		want bool
	}{
		{&admitv1.Permit{}, false}, // not a known request
		{&admitv1.AcquireRequest{}, false},
		{&admitv1.AcquireRequest{RequestId: "r"}, true},
		{&admitv1.AcquireRequest{DryRun: true}, true},
		{&admitv1.ReportDemandRequest{}, true},
		{&admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{{RequestId: "r"}, {}}}, false},
		{&admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{{RequestId: "r"}, {RequestId: "s"}}}, true},
		{&admitv1.NextDueRequest{}, false},
		{&admitv1.NextDueRequest{RequestId: "r"}, true},
		{&admitv1.RenewRequest{}, true},
		{&admitv1.ReleaseRequest{}, true},
		{&admitv1.ScheduleRequest{}, true},
		{&admitv1.ScheduleRequest{Entries: []*admitv1.EntrySpec{{}, {Rerun: new(true)}}}, false},
		{&admitv1.ScheduleRequest{Entries: []*admitv1.EntrySpec{{Rerun: new(true)}}, RequestId: "r"}, true},
		{&admitv1.UnscheduleRequest{}, true},
		{&admitv1.RedriveRequest{}, false},
		{&admitv1.PurgeDeadRequest{}, false},
		{&ratelimitv3.RateLimitRequest{}, false},
		{&admitv1alpha1.LeaseShareRequest{}, false},
		{&admitv1.PauseRequest{}, true},
		{&admitv1.ApplyPolicyRequest{}, false},
		{&admitv1.ApplyPolicyRequest{ExpectedRevision: &one}, true},
	} {
		if got := Safe(c.req); got != c.want {
			t.Errorf("%T{%v}: got %v", c.req, c.req, got)
		}
	}
}

func TestIsRead(t *testing.T) {
	for method, want := range map[string]bool{
		admitv1.StatusService_Explain_FullMethodName:    true,
		admitv1.ClusterService_Backup_FullMethodName:    true,
		admitv1.EventService_WatchEvents_FullMethodName: true,
		admitv1.StatusService_DebugPool_FullMethodName:  false,
		admitv1.PolicyService_Pause_FullMethodName:      false,
		grpc_health_v1.Health_Check_FullMethodName:      false,
		"/admit.v1.PolicyService/GetNothing":            false,
	} {
		if got := IsRead(method); got != want {
			t.Errorf("%s: got %v", method, got)
		}
	}
}

// A new RPC fails this test until it is listed in isReadRequest, in Safe or here.
func TestEveryRPCIsClassified(t *testing.T) {
	unsafeWhenEmpty := []protoreflect.Name{
		"Acquire", "NextDue", "ApplyPolicy", // need a request ID or a revision
		"Redrive", "PurgeDead", "CancelEntries", "RunNow", "RunEntriesNow", "ResetBucket", "CreditBucket", "CorrectUsage", "RevokePermits", "LeaseShare", "LeaseRuleShare", "ShouldRateLimit", // take more on every call
		"Session", "Forward", // carry other calls
	}
	var methods []protoreflect.MethodDescriptor
	for file := range protoregistry.GlobalFiles.RangeFiles {
		if pkg := string(file.Package()); !strings.HasPrefix(pkg, "admit.") && pkg != "envoy.service.ratelimit.v3" {
			continue
		}
		for i := range file.Services().Len() {
			list := file.Services().Get(i).Methods()
			for j := range list.Len() {
				methods = append(methods, list.Get(j))
			}
		}
	}
	if len(methods) <= len(unsafeWhenEmpty) {
		t.Fatalf("found only %d RPCs", len(methods))
	}
	for _, m := range methods {
		request, err := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
		if err != nil {
			t.Fatal(err)
		}
		if got := Safe(request.New().Interface()); got == slices.Contains(unsafeWhenEmpty, m.Name()) {
			t.Errorf("%s: Safe = %v; list a read in isReadRequest, and a write either in Safe or in unsafeWhenEmpty", m.FullName(), got)
		}
	}
}
