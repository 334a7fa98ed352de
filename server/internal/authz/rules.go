package authz

import (
	"slices"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"github.com/admitd/admit/internal/auth/access"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// Rule says who may call an RPC, besides administrators.
type Rule struct {
	roles []access.Role
	// allTenants denies callers with a tenant scope, because the RPC covers all of a pool's tenants.
	allTenants bool
	// nodesOnly denies everybody but cluster members, even administrators.
	nodesOnly bool
	// Audited means that the RPC's calls are written to the audit log, whoever makes them. Dry runs of ApplyPolicy
	// and DeleteTenant are not.
	Audited bool
	// AuditedForOperators means that the calls of authenticated administrators and operators are logged.
	AuditedForOperators bool
}

var (
	workers  = []access.Role{access.Worker, access.Dispatcher, access.Billing}
	watchers = []access.Role{access.Reader, access.Operator}
	owners   = []access.Role{access.Producer, access.Operator}

	work           = Rule{roles: workers}
	schedule       = Rule{roles: append(slices.Clone(workers), access.Producer)}
	unschedule     = Rule{roles: slices.Concat(workers, owners), AuditedForOperators: true}
	deleteConsumer = Rule{roles: workers, AuditedForOperators: true}
	proxy          = Rule{roles: []access.Role{access.Dispatcher}}
	read           = Rule{roles: slices.Concat(schedule.roles, watchers)}
	readPool       = Rule{roles: append([]access.Role{access.Dispatcher, access.Billing}, watchers...), allTenants: true}
	readPolicy     = Rule{roles: watchers, allTenants: true}
	setQuota       = Rule{roles: []access.Role{access.Billing}, Audited: true}
	changeJobs     = Rule{roles: owners, Audited: true}
	operate        = Rule{roles: []access.Role{access.Operator}, Audited: true}
	administer     = Rule{Audited: true}
	anyRole        = Rule{roles: access.Roles()}
	node           = Rule{nodesOnly: true}
)

// rules maps each method to its Rule. Health checks are absent, because they are not
// authenticated.
var rules = map[string]Rule{
	admitv1.AdmissionService_Acquire_FullMethodName:      work,
	admitv1.AdmissionService_BatchAcquire_FullMethodName: work,
	admitv1.AdmissionService_Renew_FullMethodName:        work,
	admitv1.AdmissionService_Release_FullMethodName:      work,
	admitv1.AdmissionService_BatchRelease_FullMethodName: work,
	admitv1.AdmissionService_NextDue_FullMethodName:      work,
	admitv1.AdmissionService_ReportDemand_FullMethodName: work,
	admitv1.DueWorkService_Schedule_FullMethodName:       schedule,
	admitv1.DueWorkService_Unschedule_FullMethodName:     unschedule,
	admitv1.DueWorkService_RunNow_FullMethodName:         unschedule,
	admitv1.SessionService_Session_FullMethodName:        work,
	admitv1alpha1.ShareService_LeaseShare_FullMethodName: work,

	admitv1.EventService_Publish_FullMethodName:        schedule, // an outbox has both jobs and events
	admitv1.EventService_CommitOffset_FullMethodName:   work,
	admitv1.EventService_DeleteConsumer_FullMethodName: deleteConsumer,
	admitv1.EventService_WatchEvents_FullMethodName:    read,
	admitv1.EventService_ListEvents_FullMethodName:     read,
	admitv1.EventService_ListConsumers_FullMethodName:  read,

	ratelimitv3.RateLimitService_ShouldRateLimit_FullMethodName: proxy,
	admitv1alpha1.ShareService_GetRules_FullMethodName:          proxy,
	admitv1alpha1.ShareService_LeaseRuleShare_FullMethodName:    proxy,
	admitv1alpha1.ShareService_CheckRuleShares_FullMethodName:   proxy,

	admitv1.DueWorkService_ListEntries_FullMethodName:      read,
	admitv1.DueWorkService_GetEntry_FullMethodName:         read,
	admitv1.DueWorkService_ListDead_FullMethodName:         read,
	admitv1.StatusService_GetTenant_FullMethodName:         read,
	admitv1.StatusService_ListPermits_FullMethodName:       read,
	admitv1.DueWorkService_ListGroups_FullMethodName:       read,
	admitv1.DueWorkService_ListPausedGroups_FullMethodName: read,
	admitv1.PolicyService_ListPausedKeys_FullMethodName:    read,
	admitv1.StatusService_GetShedding_FullMethodName:       read,
	admitv1.StatusService_WatchShedding_FullMethodName:     read,
	admitv1.StatusService_TopShed_FullMethodName:           read,
	admitv1.StatusService_Explain_FullMethodName:           read,
	admitv1.DueWorkService_ListFinished_FullMethodName:     read,
	admitv1.UsageService_GetUsage_FullMethodName:           read,
	admitv1.UsageService_ListBudgets_FullMethodName:        read,
	admitv1.ClusterService_ListMembers_FullMethodName:      read,

	admitv1.StatusService_QueueHealth_FullMethodName:  readPool,
	admitv1.StatusService_LaneHistory_FullMethodName:  readPool,
	admitv1.StatusService_ListTenants_FullMethodName:  readPool,
	admitv1.DueWorkService_ListWorkers_FullMethodName: readPool,
	admitv1.PolicyService_GetPool_FullMethodName:      readPool,

	admitv1.PolicyService_GetPolicy_FullMethodName:     readPolicy,
	admitv1.PolicyService_ListRevisions_FullMethodName: readPolicy,

	admitv1.PolicyService_UpdateTenant_FullMethodName:     setQuota,
	admitv1.PolicyService_SetBillingPeriod_FullMethodName: setQuota,

	admitv1.DueWorkService_CancelEntries_FullMethodName: changeJobs,
	admitv1.DueWorkService_RunEntriesNow_FullMethodName: changeJobs,
	admitv1.DueWorkService_Redrive_FullMethodName:       operate,
	admitv1.DueWorkService_PurgeDead_FullMethodName:     operate,
	admitv1.PolicyService_DeleteTenant_FullMethodName:   operate,
	admitv1.PolicyService_RevokePermits_FullMethodName:  operate,
	admitv1.PolicyService_Pause_FullMethodName:          operate,
	admitv1.PolicyService_Resume_FullMethodName:         operate,

	admitv1.StatusService_DebugPool_FullMethodName:    administer,
	admitv1.PolicyService_ApplyPolicy_FullMethodName:  administer,
	admitv1.PolicyService_MovePool_FullMethodName:     administer,
	admitv1.PolicyService_PutTenants_FullMethodName:   administer,
	admitv1.PolicyService_ResetBucket_FullMethodName:  administer,
	admitv1.PolicyService_CreditBucket_FullMethodName: administer,
	admitv1.UsageService_CorrectUsage_FullMethodName:  administer,
	admitv1.ClusterService_Join_FullMethodName:        administer,
	admitv1.ClusterService_Promote_FullMethodName:     administer,
	admitv1.ClusterService_Remove_FullMethodName:      administer,
	admitv1.ClusterService_Transfer_FullMethodName:    administer,
	admitv1.ClusterService_Upgrade_FullMethodName:     administer,
	admitv1.ClusterService_Backup_FullMethodName:      administer,

	grpc_reflection_v1.ServerReflection_ServerReflectionInfo_FullMethodName:      anyRole,
	grpc_reflection_v1alpha.ServerReflection_ServerReflectionInfo_FullMethodName: anyRole,

	forwardv1.ForwardService_Forward_FullMethodName:   node,
	forwardv1.ForwardService_ReadPoint_FullMethodName: node,
	forwardv1.ForwardService_Traffic_FullMethodName:   node,
}

// RuleFor returns the rule of a method, or false if it has none.
func RuleFor(method string) (Rule, bool) {
	rule, ok := rules[method]
	return rule, ok
}

// DeniedError is a call that the credential does not allow. It names only what the
// credential has, never another tenant.
type DeniedError struct {
	// Field is the request field that is out of scope, or empty if the request as a whole is
	// denied.
	Field   string
	Message string
	// UntilPolicyEdit means that the policy has to change and the caller does not, so workers should keep retrying.
	UntilPolicyEdit bool
}

func (e *DeniedError) Error() string {
	if e.Field == "" {
		return e.Message
	}
	return e.Field + " " + e.Message
}

// CheckMethod returns a *DeniedError unless the caller may call the method.
func CheckMethod(p *access.Permissions, isNode bool, method string) error {
	rule, ok := rules[method]
	switch {
	case !ok:
		return &DeniedError{Message: "this method has no authorization rule"}
	case rule.nodesOnly && !isNode:
		return &DeniedError{Message: "only cluster nodes may call this method"}
	case p.IsAdmin():
		return nil
	case !slices.Contains(rule.roles, p.Role):
		return &DeniedError{Message: "role " + string(p.Role) + " may not call " + method + "; use a credential with role " + rule.allowed()}
	case rule.allTenants && len(p.Tenants) > 0:
		return &DeniedError{Message: method + " covers all tenants; use a credential without a tenant scope"}
	}
	return nil
}

// CheckCall is CheckMethod for a request, which may be nil. Whoever may read the policy may try another in a dry run.
func CheckCall(p *access.Permissions, isNode bool, method string, req any) error {
	if r, ok := req.(*admitv1.ApplyPolicyRequest); ok && r.GetDryRun() {
		method = admitv1.PolicyService_GetPolicy_FullMethodName
	}
	return CheckMethod(p, isNode, method)
}

func (r Rule) allowed() (names string) {
	for _, role := range r.roles {
		names += string(role) + " or "
	}
	return names + string(access.Admin)
}
