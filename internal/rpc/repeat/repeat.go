// Package repeat classifies the API's requests: which only read, and which may be sent again.
package repeat

import (
	"slices"
	"strings"

	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// Safe reports whether sending a request twice has the same effect as sending it once.
// A request type that is not listed is unsafe.
func Safe(req any) bool {
	switch r := req.(type) {
	case *admitv1.AcquireRequest:
		return r.GetRequestId() != "" || r.GetDryRun()
	case *admitv1.BatchAcquireRequest:
		for _, item := range r.GetRequests() {
			if !Safe(item) {
				return false
			}
		}
		return true
	case *admitv1.NextDueRequest:
		return r.GetRequestId() != ""
	case *admitv1.ScheduleRequest:
		return r.GetRequestId() != "" || !slices.ContainsFunc(r.GetEntries(), reruns)
	case *admitv1.ApplyPolicyRequest:
		// Without a revision, a retry could undo a change that was applied in between.
		return r.ExpectedRevision != nil || r.GetDryRun()
	case *admitv1.CancelEntriesRequest:
		return r.GetDryRun() // a repeat would cancel further jobs, and omit the first call's count
	case *admitv1.RunEntriesNowRequest:
		return r.GetDryRun() // like RunNow, a repeat would run a recurring job once more
	case *admitv1.RevokePermitsRequest:
		return r.GetFence() != 0 // without a fence, a repeat could revoke a worker's new permits
	case *admitv1.RenewRequest, *admitv1.ReleaseRequest, *admitv1.BatchReleaseRequest, *admitv1.UnscheduleRequest,
		*admitv1.JoinRequest, *admitv1.PromoteRequest, *admitv1.RemoveRequest, *admitv1.TransferRequest:
		return true // these name the permit, key or member that they change, except a Transfer to any voter
	case *admitv1.ReportDemandRequest, *admitv1.MovePoolRequest, *admitv1.PutTenantsRequest, *admitv1.UpdateTenantRequest, *admitv1.SetBillingPeriodRequest,
		*admitv1.PauseRequest, *admitv1.ResumeRequest, *admitv1.DebugPoolRequest, *admitv1.UpgradeRequest, *admitv1.DeleteTenantRequest:
		return true // these set a state
	case *admitv1.PublishRequest, *admitv1.CommitOffsetRequest, *admitv1.DeleteConsumerRequest:
		return true // events have IDs, and a committed offset never goes back
	case *grpc_health_v1.HealthCheckRequest, *grpc_health_v1.HealthListRequest:
		return true
	default:
		return isReadRequest(req)
	}
}

// IsRead reports whether a method, such as "/admit.v1.PolicyService/GetPolicy", only reads the cluster's state.
// A health check is not a read, because it asks about one particular node.
func IsRead(method string) bool {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	rpc, ok := found.(protoreflect.MethodDescriptor)
	if !ok {
		return false
	}
	request, err := protoregistry.GlobalTypes.FindMessageByName(rpc.Input().FullName())
	return err == nil && isReadRequest(request.Zero().Interface())
}

func isReadRequest(req any) bool {
	switch req.(type) {
	case *admitv1.ListMembersRequest, *admitv1.ListEntriesRequest, *admitv1.GetEntryRequest, *admitv1.ListDeadRequest, *admitv1.ListPausedGroupsRequest,
		*admitv1.GetPolicyRequest, *admitv1.ListRevisionsRequest, *admitv1.QueueHealthRequest, *admitv1.LaneHistoryRequest,
		*admitv1.GetTenantRequest, *admitv1.ListTenantsRequest, *admitv1.ListPermitsRequest, *admitv1.GetSheddingRequest,
		*admitv1.WatchSheddingRequest, *admitv1.TopShedRequest, *admitv1.ExplainRequest, *forwardv1.ReadPointRequest,
		*forwardv1.TrafficRequest, *admitv1.GetPoolRequest, *admitv1alpha1.GetRulesRequest, *admitv1alpha1.CheckRuleSharesRequest,
		*admitv1.ListFinishedRequest, *admitv1.GetUsageRequest, *admitv1.ListBudgetsRequest, *admitv1.ListPausedKeysRequest,
		*admitv1.ListWorkersRequest, *admitv1.ListGroupsRequest, *admitv1.BackupRequest,
		*admitv1.WatchEventsRequest, *admitv1.ListEventsRequest, *admitv1.ListConsumersRequest:
		return true
	}
	return false
}

// reruns reports whether each Schedule of the job adds a run. The others have opted out of that, or recur.
func reruns(e *admitv1.EntrySpec) bool {
	return !e.GetDedupe() && e.GetRecurrence() == nil && (e.Rerun == nil || e.GetRerun())
}
