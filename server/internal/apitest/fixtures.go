package apitest

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/auth/access"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var GoodToken = admission.Token{Index: 7, Nonce: 9}.String()

// Roles are the permissions of the test callers, by name.
func Roles() map[string]*access.Permissions {
	acme := access.Scope{"acme"}
	return map[string]*access.Permissions{
		"worker":          {Role: access.Worker, Tenants: acme},
		"trusted":         {Role: access.Worker, Tenants: acme, PoolFeedback: true},
		"marketer":        {Role: access.Worker, Tenants: acme, Categories: access.Scope{"ads"}},
		"dispatcher":      {Role: access.Dispatcher},
		"reader":          {Role: access.Reader},
		"tenant-reader":   {Role: access.Reader, Tenants: acme},
		"sms-reader":      {Role: access.Reader, Pools: access.Scope{"sms"}},
		"sms-only":        {Role: access.Dispatcher, Pools: access.Scope{"sms"}},
		"billing":         {Role: access.Billing, Pools: access.Scope{"email"}},
		"sms-billing":     {Role: access.Billing, Pools: access.Scope{"sms"}},
		"producer":        {Role: access.Producer},
		"tenant-producer": {Role: access.Producer, Tenants: acme},
		"ads-producer":    {Role: access.Producer, Categories: access.Scope{"ads"}},
		"operator":        {Role: access.Operator},
		"tenant-operator": {Role: access.Operator, Tenants: acme},
		"sms-operator":    {Role: access.Operator, Pools: access.Scope{"sms"}},
		"metrics":         {Role: access.Metrics},
		"admin":           {Role: access.Admin},
		"no-role":         nil,
	}
}

func DebugOf(pool string, span time.Duration) *admitv1.DebugPoolRequest {
	return &admitv1.DebugPoolRequest{Pool: pool, Duration: durationpb.New(span)}
}

// Policy returns a typical policy: one email pool with two buckets and two
// lanes.
func Policy() *admitv1.Policy {
	return &admitv1.Policy{Pools: []*admitv1.Pool{{
		Name:      "email",
		MaxActive: proto.Int64(10),
		Buckets: []*admitv1.Bucket{
			{
				Name: "provider", Scope: admitv1.Bucket_POOL, Capacity: proto.Int64(5), Refill: proto.Int64(5),
				Period: durationpb.New(time.Second), Charge: admitv1.Bucket_PERMIT,
			},
			{
				Name: "fair-use", Scope: admitv1.Bucket_TENANT, Capacity: proto.Int64(20), Refill: proto.Int64(1),
				Period: durationpb.New(time.Second),
			},
		},
		Lanes: []*admitv1.Lane{
			{Name: "transactional"},
			{Name: "marketing", LeaveSlots: 2, LeaveTokens: map[string]int64{"provider": 1}, TenantCycleLimit: proto.Int64(2)},
		},
		Categories: map[string]string{"otp": "transactional", "newsletter": "marketing"},
		Tenants:    &admitv1.Tenants{Overrides: []*admitv1.Tenant{{Id: "trial", MaxActive: proto.Int64(1)}}},
	}}}
}

const (
	AcquirePath = admitv1.AdmissionService_Acquire_FullMethodName
	ReleasePath = admitv1.AdmissionService_Release_FullMethodName
	nextDuePath = admitv1.AdmissionService_NextDue_FullMethodName
	AcquireJSON = `{"pool": "email", "tenant": "acme"}`
)

func OTP(tenant string) *admitv1.AcquireRequest {
	return &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Category: "otp"}
}

const TrafficPolicy = `pools: [{name: email, max_active: 2, fairness: {unit: COST}, tenants: {overrides: [{id: small, weight: 3}]}}]`

func Costing(tenant string, cost int64) *admitv1.AcquireRequest {
	return &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Cost: &cost}
}
