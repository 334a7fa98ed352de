package policy

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// outOfRange replaces an explicit but invalid value, such as a capacity of 0, so that
// validation rejects it. In the engine's form, 0 means unset.
const outOfRange = -1

// FromProto converts the API's policy message to the engine's type. It returns only the
// violations that the engine cannot detect in that type; the caller must run
// admission.Policy.Validate for the rest. The two never report the same field.
func FromProto(p *admitv1.Policy) (admission.Policy, []admission.Violation) {
	var c converter
	out := admission.Policy{Pools: convert(p.GetPools(), "pools", c.pool)}
	return out, c.violations
}

type converter struct {
	violations []admission.Violation
}

func (c *converter) pool(path string, p *admitv1.Pool) admission.PoolPolicy {
	return admission.PoolPolicy{
		Name:             p.GetName(),
		MaxActive:        positive(p.MaxActive),
		MaxHold:          duration(p.GetMaxHold()),
		PermitTTL:        duration(p.GetPermitTtl()),
		Buckets:          convert(p.GetBuckets(), path+".buckets", c.bucket),
		Lanes:            convert(p.GetLanes(), path+".lanes", lane),
		Categories:       cloneMap(p.GetCategories()),
		WorkerCategories: c.names(path+".worker_categories", "category", p.GetWorkerCategories()),
		Defaults:         TenantFromProto(p.GetTenants().GetDefaults()),
		Overrides:        convert(p.GetTenants().GetOverrides(), path+".tenants.overrides", override),
		Plans:            mapValues(p.GetTenants().GetPlans(), TenantFromProto),
		DefaultPlan:      p.GetTenants().GetDefaultPlan(),
		Retry:            retry(p.GetRetry()),
		MaxPause:         duration(p.GetMaxPause()),
		Limits:           limits(p.GetLimits()),
		Cadences:         convert(p.GetCadences(), path+".cadences", cadence),
		StopAtDeadLetter: p.StopAtDeadLetter == nil || p.GetStopAtDeadLetter(),
		LockMaxActive:    positive(p.LockMaxActive),
		DoneRetention:    duration(p.GetDoneRetention()),
		DeadRetention:    duration(p.GetDeadRetention()),
		Shadow:           c.shadow(path+".enforcement", p.GetEnforcement()),
		RefuseUnknown:    c.refusesUnknown(path, p.GetTenants().GetUnknown()),
		Envoy:            convert(p.GetEnvoy().GetRules(), path+".envoy.rules", envoyRule),
		EnvoyOptions:     envoyOptions(p.GetEnvoy()),
		Fairness:         c.fairness(path+".fairness", p.GetFairness()),
		Events:           events(p.GetEvents()),
		Usage:            c.usage(path+".usage", p.GetUsage()),
		FinishedJobs:     finishedJobs(p.GetFinishedJobs()),
		JobURL:           p.GetJobUrl(),
	}
}

func events(e *admitv1.Events) admission.EventsPolicy {
	if e == nil {
		return admission.EventsPolicy{}
	}
	return admission.EventsPolicy{Enabled: true, MaxCount: positive(e.MaxCount), MaxAge: duration(e.GetMaxAge())}
}

func (c *converter) fail(field, format string, args ...any) {
	c.violations = append(c.violations, admission.Violation{Field: field, Message: fmt.Sprintf(format, args...)})
}

func (c *converter) fairness(path string, f *admitv1.Fairness) admission.FairnessPolicy {
	out := admission.FairnessPolicy{Protect: f.GetProtect()}
	switch f.GetUnit() {
	case admitv1.Fairness_UNIT_UNSPECIFIED, admitv1.Fairness_GRANT:
	case admitv1.Fairness_COST:
		out.Unit = admission.UnitCost
	case admitv1.Fairness_TIME:
		out.Unit = admission.UnitTime
	default:
		c.fail(path+".unit", "expected GRANT, COST or TIME, got %d", f.GetUnit())
	}
	return out
}

func envoyRule(_ string, r *admitv1.EnvoyRule) admission.EnvoyRule {
	return admission.EnvoyRule{
		Name: r.GetName(), Match: cloneMap(r.GetMatch()), Tenant: r.GetTenant(), Category: r.GetCategory(),
		Buckets: slices.Clone(r.GetBuckets()), Unlimited: r.GetUnlimited(), Shadow: r.GetShadow(),
		Entries: convert(r.GetEntries(), "", envoyEntry), Overdraw: r.GetOverdraw(),
		Replaces: slices.Clone(r.GetReplaces()), DenyWhenFull: r.GetDenyWhenFull(),
		KeepTenantNames: r.KeepTenantNames == nil || r.GetKeepTenantNames(),
	}
}

func envoyEntry(_ string, e *admitv1.EnvoyEntry) admission.EnvoyEntry {
	return admission.EnvoyEntry{Key: e.GetKey(), Value: e.GetValue(), Shared: e.GetShared()}
}

func envoyOptions(e *admitv1.Envoy) admission.EnvoyOptions {
	return admission.EnvoyOptions{Domain: e.GetDomain(), DescriptorLimits: e.GetDescriptorLimits(), OmitHeaders: e.GetOmitHeaders()}
}

func (c *converter) refusesUnknown(path string, u admitv1.Tenants_Unknown) bool {
	switch u {
	case admitv1.Tenants_UNKNOWN_UNSPECIFIED, admitv1.Tenants_ADMIT:
		return false
	case admitv1.Tenants_REFUSE:
		return true
	}
	c.violations = append(c.violations, admission.Violation{
		Field:   path + ".tenants.unknown",
		Message: fmt.Sprintf("expected ADMIT or REFUSE, got %d", u),
	})
	return false
}

func (c *converter) shadow(path string, e admitv1.Pool_Enforcement) bool {
	switch e {
	case admitv1.Pool_ENFORCEMENT_UNSPECIFIED, admitv1.Pool_ENFORCE:
		return false
	case admitv1.Pool_SHADOW:
		return true
	}
	c.violations = append(c.violations, admission.Violation{
		Field: path, Message: fmt.Sprintf("expected ENFORCE or SHADOW, got %d", e),
	})
	return false
}

func (c *converter) bucket(path string, b *admitv1.Bucket) admission.BucketPolicy {
	out := admission.BucketPolicy{
		Name:       b.GetName(),
		Capacity:   positive(b.Capacity),
		Refill:     positive(b.Refill),
		Period:     duration(b.GetPeriod()),
		Blocked:    b.GetBlocked(),
		OneShot:    b.GetOneShot(),
		Sliding:    b.GetSliding(),
		Concurrent: b.GetConcurrent(),
		Share:      tokenShare(b.GetShare()),

		Meter:      b.GetMeter(),
		Categories: c.names(path+".categories", "category", b.GetCategories()),
		Key:        b.GetKey(),
		AllTenants: b.GetAllTenants(),
		Calendar:   c.calendar(path, b),
	}
	out.Scope = scopeFromProto(b.GetScope())
	if a := b.GetAdaptive(); a != nil {
		out.AdaptiveMin = cmp.Or(positive(a.Min), 1)
	}
	switch b.GetCharge() {
	case admitv1.Bucket_CHARGE_UNSPECIFIED, admitv1.Bucket_COST:
	case admitv1.Bucket_PERMIT:
		out.PerPermit = true
	default:
		c.violations = append(c.violations, admission.Violation{
			Field:   path + ".charge",
			Message: fmt.Sprintf("expected COST or PERMIT, got %d", b.GetCharge()),
		})
	}
	return out
}

// names converts a list of names. It rejects a name with a comma, because
// admission.Names would read it as two names.
func (c *converter) names(path, kind string, names []string) admission.Names {
	for i, name := range names {
		if strings.Contains(name, ",") {
			c.fail(fmt.Sprintf("%s[%d]", path, i), "expected one %s name without a comma", kind)
			return ""
		}
	}
	return admission.NewNames(names)
}

// timeZone reports an unknown time zone. The engine cannot check that, because it has
// no time zone database.
func (c *converter) timeZone(path, name string) {
	if calendar.CheckZone(name) != nil {
		c.fail(path+".time_zone", "expected an IANA time zone such as America/Los_Angeles")
	}
}

func (c *converter) calendar(path string, b *admitv1.Bucket) admission.Calendar {
	out := admission.Calendar{TimeZone: b.GetTimeZone()}
	switch w := b.GetWindow(); w {
	case admitv1.Bucket_WINDOW_UNSPECIFIED:
	case admitv1.Bucket_MINUTE, admitv1.Bucket_HOUR, admitv1.Bucket_DAY, admitv1.Bucket_WEEK, admitv1.Bucket_MONTH:
		out.Window = admission.Window(w)
		c.timeZone(path, out.TimeZone)
	default:
		c.fail(path+".window", "expected MINUTE, HOUR, DAY, WEEK or MONTH, got %d", w)
	}
	return out
}

func scopeFromProto(s admitv1.Bucket_Scope) admission.Scope {
	switch s {
	case admitv1.Bucket_POOL:
		return admission.ScopePool
	case admitv1.Bucket_TENANT:
		return admission.ScopeTenant
	case admitv1.Bucket_KEY:
		return admission.ScopeKey
	}
	return 0
}

func tokenShare(t *admitv1.TokenShare) admission.TokenShare {
	if t == nil {
		return admission.TokenShare{}
	}
	out := admission.TokenShare{
		Max: positive(t.Max), TTL: duration(t.GetTtl()), IdleReturn: duration(t.GetIdleReturn()), Safe: positive(t.Safe),
	}
	switch t.GetOnLoss() {
	case admitv1.TokenShare_ON_LOSS_UNSPECIFIED:
	case admitv1.TokenShare_CLOSED:
		out.OnLoss = admission.OnLossClosed
	case admitv1.TokenShare_OPEN:
		out.OnLoss = admission.OnLossOpen
	case admitv1.TokenShare_SAFE:
		out.OnLoss = admission.OnLossSafe
	default:
		out.OnLoss = math.MaxUint8
	}
	if out == (admission.TokenShare{}) {
		out.Max = outOfRange // an empty share must fail validation, not look unset
	}
	return out
}

func lane(_ string, l *admitv1.Lane) admission.LanePolicy {
	return admission.LanePolicy{
		Name:              l.GetName(),
		LeaveSlots:        l.GetLeaveSlots(),
		LeaveTokens:       cloneMap(l.GetLeaveTokens()),
		TenantCycleLimit:  positive(l.TenantCycleLimit),
		Yield:             yield(l.GetYield()),
		Batch:             batch(l.GetBatch()),
		AccountThrottling: l.GetAccountThrottling(),
		Retry:             retry(l.GetRetry()),
		MinShare:          positive(l.MinShare),
	}
}

func batch(b *admitv1.Batch) admission.BatchPolicy {
	if b == nil {
		return admission.BatchPolicy{}
	}
	out := admission.BatchPolicy{Size: positive(b.Size), Only: b.GetOnly(), Shared: b.GetShared()}
	if l := b.GetLinger(); l != nil && (l.GetSeconds() != 0 || l.GetNanos() != 0) {
		out.Linger = duration(l)
	}
	if out == (admission.BatchPolicy{}) {
		out.Size = outOfRange // an empty batch must fail validation, not look unset
	}
	return out
}

func yield(y *admitv1.Yield) *admission.YieldPolicy {
	if y == nil {
		return nil
	}
	return &admission.YieldPolicy{
		Above:     counted(y.Above),
		Resume:    counted(y.Resume),
		AboveAge:  duration(y.GetAboveAge()),
		ResumeAge: duration(y.GetResumeAge()),
	}
}

func override(_ string, t *admitv1.Tenant) admission.TenantPolicy { return TenantFromProto(t) }

// TenantFromProto converts a tenant's settings, from a policy or a runtime override, to
// the engine's type.
func TenantFromProto(t *admitv1.Tenant) admission.TenantPolicy {
	if t == nil {
		return admission.TenantPolicy{}
	}
	out := admission.TenantPolicy{
		ID:        t.GetId(),
		Weight:    positive(t.Weight),
		MaxActive: positive(t.MaxActive),
		Lane:      t.GetLane(),
		Plan:      t.GetPlan(),

		LaneMaxActive: cloneMap(t.GetLaneMaxActive()),
	}
	if t.PreferredActive != nil {
		out.PreferredActive = new(t.GetPreferredActive())
	}
	for name, b := range t.GetBuckets() {
		if out.Buckets == nil {
			out.Buckets = make(map[string]admission.BucketOverride, len(t.GetBuckets()))
		}
		out.Buckets[name] = bucketOverride(b)
	}
	return out
}

func bucketOverride(b *admitv1.BucketOverride) admission.BucketOverride {
	if b == nil {
		return admission.BucketOverride{}
	}
	return admission.BucketOverride{
		Capacity: positive(b.Capacity),
		Refill:   positive(b.Refill),
		Period:   duration(b.GetPeriod()),
		Blocked:  b.GetBlocked(),
	}
}

func retry(r *admitv1.Retry) admission.RetryPolicy {
	if r == nil {
		return admission.RetryPolicy{}
	}
	return admission.RetryPolicy{
		MaxAttempts: positive(r.MaxAttempts),
		Base:        duration(r.GetBase()),
		Max:         duration(r.GetMax()),
	}
}

func cadence(_ string, c *admitv1.Cadence) admission.CadencePolicy {
	return admission.CadencePolicy{
		Name:   c.GetName(),
		Base:   duration(c.GetBase()),
		Factor: positive(c.Factor),
		Max:    duration(c.GetMax()),
	}
}

func limits(l *admitv1.Limits) admission.LimitsPolicy {
	if l == nil {
		return admission.LimitsPolicy{}
	}
	return admission.LimitsPolicy{
		Entries:          positive(l.Entries),
		EntriesPerTenant: positive(l.EntriesPerTenant),
		Tenants:          positive(l.Tenants),
		RequestIDs:       positive(l.RequestIds),
		EndedPermits:     positive(l.EndedPermits),
		Waiting:          positive(l.Waiting),
		WaitingPerTenant: positive(l.WaitingPerTenant),
		DedupeKeys:       positive(l.DedupeKeys),

		NewTenantsPerSecond: positive(l.NewTenantsPerSecond),
		TenantRows:          positive(l.TenantRows),
		PausedGroups:        positive(l.PausedGroups),
		Shares:              positive(l.Shares),
		Keys:                positive(l.Keys),
	}
}

// positive converts an optional number that must be at least 1. Unset becomes 0, and an
// explicit 0 becomes outOfRange.
func positive[N int32 | int64](n *N) N {
	switch {
	case n == nil:
		return 0
	case *n == 0:
		return outOfRange
	}
	return *n
}

// counted converts an optional number for which 0 is valid. Unset becomes admission.Absent, which
// is negative. So a negative number becomes Absent - 1, which validation rejects and cannot mistake
// for unset.
func counted(n *int64) int64 {
	switch {
	case n == nil:
		return admission.Absent
	case *n < 0:
		return admission.Absent - 1
	}
	return *n
}

// duration converts an optional duration that must be positive. Unset becomes 0, and a
// malformed, zero or negative duration becomes outOfRange.
func duration(d *durationpb.Duration) time.Duration {
	if d == nil {
		return 0
	}
	if d.CheckValid() != nil {
		return outOfRange
	}
	// AsDuration saturates on overflow, so validation still rejects a duration that is
	// too long.
	if out := d.AsDuration(); out > 0 {
		return out
	}
	return outOfRange
}

func convert[In, Out any](in []In, path string, one func(path string, v In) Out) []Out {
	if len(in) == 0 {
		return nil
	}
	out := make([]Out, len(in))
	for i, v := range in {
		out[i] = one(fmt.Sprintf("%s[%d]", path, i), v)
	}
	return out
}

func cloneMap[V any](in map[string]V) map[string]V {
	if len(in) == 0 {
		return nil
	}
	out := make(map[string]V, len(in))
	for k, v := range in {
		out[k] = v
	}
	return out
}

// mapValues converts a map's values. It returns nil for an empty map.
func mapValues[From, To any](in map[string]From, convert func(From) To) (out map[string]To) {
	for key, value := range in {
		if out == nil {
			out = make(map[string]To, len(in))
		}
		out[key] = convert(value)
	}
	return out
}
