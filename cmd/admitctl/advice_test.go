package main

import (
	"bytes"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const knownLimits = "docs/reference/known-limits.md"

// advice is a setting that a page or an error recommends.
type advice struct {
	// source is a file that has the text quote.
	source, quote string
	// applies is the condition that the advice states, or nil.
	applies func(*admitv1.Pool) bool
	follow  func(*admitv1.Pool)
}

func hasLowerLane(p *admitv1.Pool) bool { return len(p.GetLanes()) > 1 }

func lowestLane(p *admitv1.Pool) *admitv1.Lane { return p.GetLanes()[len(p.GetLanes())-1] }

func findBucket(p *admitv1.Pool, is func(*admitv1.Bucket) bool) *admitv1.Bucket {
	if i := slices.IndexFunc(p.GetBuckets(), is); i >= 0 {
		return p.GetBuckets()[i]
	}
	return nil
}

func refillsThePool(b *admitv1.Bucket) bool {
	return b.GetScope() == admitv1.Bucket_POOL && b.GetRefill() > 0
}

func allowsABurst(b *admitv1.Bucket) bool {
	return b.GetScope() == admitv1.Bucket_POOL && b.GetCapacity() > 1 && (b.GetSliding() || b.GetWindow() == admitv1.Bucket_MINUTE)
}

func canBeLeased(b *admitv1.Bucket) bool {
	return b.GetScope() != admitv1.Bucket_KEY && b.GetRefill() > 0 && b.GetCharge() != admitv1.Bucket_PERMIT && b.GetMeter() == "" && len(b.GetCategories()) == 0
}

// add sets the fields of a YAML fragment in a pool, and appends to its lists.
func add(t *testing.T, fragment string) func(*admitv1.Pool) {
	added, _, err := policy.Load("fragment.yaml", []byte("pools: [{name: p, "+fragment+"}]"))
	if err != nil {
		t.Fatal(err)
	}
	added.GetPools()[0].Name = ""
	return func(p *admitv1.Pool) { proto.Merge(p, added.GetPools()[0]) }
}

func allAdvice(t *testing.T) []advice {
	protect := func(p *admitv1.Pool) bool { return findBucket(p, refillsThePool) != nil || p.GetMaxActive() >= 4 }
	setProtect := func(p *admitv1.Pool) { proto.Merge(p, &admitv1.Pool{Fairness: &admitv1.Fairness{Protect: true}}) }
	setUnit := func(unit admitv1.Fairness_Unit) func(*admitv1.Pool) {
		return func(p *admitv1.Pool) { proto.Merge(p, &admitv1.Pool{Fairness: &admitv1.Fairness{Unit: unit}}) }
	}
	minShare := func(p *admitv1.Pool) { lowestLane(p).MinShare = new(int64(10)) }
	return []advice{
		{"README.md", "give the bulk lane a [minimum share]", hasLowerLane, minShare},
		{"README.md", "or each tenant a limit", nil, add(t, "buckets: [{name: own, scope: TENANT, capacity: 100, refill: 100, period: 1s, charge: PERMIT}]")},
		{"README.md", "[An option](docs/guides/fairness.md#callers-that-do-not-wait)", protect, setProtect},

		{knownLimits, "Give the low lane a [`min_share`]", hasLowerLane, minShare},
		{knownLimits, "set [`fairness.protect`]", protect, setProtect},
		{knownLimits, "Set `leave_slots` on the lower lanes",
			func(p *admitv1.Pool) bool { return hasLowerLane(p) && p.GetMaxActive() > 1 },
			func(p *admitv1.Pool) { lowestLane(p).LeaveSlots++ }},
		{knownLimits, "Set `leave_tokens` on the lower lane",
			func(p *admitv1.Pool) bool { return hasLowerLane(p) && findBucket(p, allowsABurst) != nil },
			func(p *admitv1.Pool) {
				proto.Merge(lowestLane(p), &admitv1.Lane{LeaveTokens: map[string]int64{findBucket(p, allowsABurst).GetName(): 1}})
			}},
		{knownLimits, "Set `max_hold`", nil, func(p *admitv1.Pool) { p.MaxHold = durationpb.New(15 * time.Minute) }},
		{knownLimits, "a `batch` without `shared`", hasLowerLane, func(p *admitv1.Pool) { lowestLane(p).Batch = &admitv1.Batch{Size: new(int64(5))} }},
		{knownLimits, "Add a POOL bucket", nil, add(t, "buckets: [{name: spread, scope: POOL, capacity: 10, refill: 10, period: 1s, charge: PERMIT}]")},
		{knownLimits, "a KEY bucket without `all_tenants`", nil, add(t, "buckets: [{name: to, scope: KEY, key: to, capacity: 5, refill: 5, period: 1m, charge: PERMIT}]")},
		{knownLimits, "Raise the pool's [`events.max_count`]", nil, add(t, "events: {max_count: 1000000}")},
		{knownLimits, "raise `limits.ended_permits`", nil, add(t, "limits: {ended_permits: 500000}")},
		{knownLimits, "`limits.entries_per_tenant`", nil, add(t, "limits: {entries_per_tenant: 200000}")},
		{knownLimits, "Shorten `usage.retention`, record fewer keys in `usage.by`", nil, func(p *admitv1.Pool) {
			p.Usage = &admitv1.UsageLedger{Retention: durationpb.New(90 * 24 * time.Hour)}
		}},
		{knownLimits, "Raise the pool's `max_active`", func(p *admitv1.Pool) bool { return p.MaxActive != nil }, func(p *admitv1.Pool) { *p.MaxActive *= 2 }},
		{knownLimits, "Set the tenant's `max_active`", nil, add(t, "tenants: {overrides: [{id: acme, max_active: 4}]}")},
		{knownLimits, "use [leased tokens]", func(p *admitv1.Pool) bool { return findBucket(p, canBeLeased) != nil }, func(p *admitv1.Pool) {
			findBucket(p, canBeLeased).Share = &admitv1.TokenShare{Max: new(int64(1))}
		}},

		{"admission/event_stream.go", "add `events: {}`", nil, add(t, "events: {}")},
		{"admission/record_usage.go", "add `usage: {}`", nil, add(t, "usage: {}")},
		{"admission/internal/policy/lookup.go", "add it to worker_categories", func(p *admitv1.Pool) bool { return len(p.GetCategories()) > 0 },
			func(p *admitv1.Pool) { p.WorkerCategories = slices.Sorted(maps.Keys(p.GetCategories()))[:1] }},
		{"cmd/admitctl/internal/cli/keysfull.go", "raise the pool's limits.keys", nil, add(t, "limits: {keys: 2000000}")},
		{"cmd/admitctl/internal/due/schedule.go", "raise limits.entries_per_tenant or limits.entries", nil, add(t, "limits: {entries: 20000000, entries_per_tenant: 5000000}")},
		{"cmd/admitctl/internal/events/watch.go", "raise events.max_count or events.max_age", nil, add(t, "events: {max_count: 200000, max_age: 14d}")},
		{"cmd/admitctl/internal/usage/report.go", "raise usage.rows_per_day", nil, add(t, "usage: {rows_per_day: 100000}")},
		{"server/internal/convert/usage.go", "add it to usage.by", nil, add(t, "usage: {by: [region]}")},
		{"internal/policy/effects_jobs.go", "set stop_at_dead_letter: false", nil, add(t, "stop_at_dead_letter: false")},
		{"internal/policy/records.go", "set finished_jobs: {max_count: 0}", nil, add(t, "finished_jobs: {max_count: 0}")},
		{"internal/policy/lint_fairness.go", "set fairness.unit: COST", nil, setUnit(admitv1.Fairness_COST)},
		{"internal/policy/lint_fairness.go", "set fairness.unit: TIME", func(p *admitv1.Pool) bool { return p.MaxActive != nil }, setUnit(admitv1.Fairness_TIME)},
	}
}

func readSource(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// firstPolicies returns the README's policy and those of `policy init`, by name.
func firstPolicies(t *testing.T) map[string]*admitv1.Policy {
	texts := map[string]string{"README.md": regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(readSource(t, "README.md"))[1]}
	for _, args := range starters {
		var starter, remarks bytes.Buffer
		run(strings.Fields("policy init "+args), strings.NewReader(""), &starter, &remarks)
		texts[args] = starter.String()
	}
	policies := map[string]*admitv1.Policy{}
	for name, text := range texts {
		p, _, err := policy.Load(name, []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		policies[name] = p
	}
	return policies
}

func TestAdviceCanBeFollowed(t *testing.T) {
	policies := firstPolicies(t)
	for _, a := range allAdvice(t) {
		if !strings.Contains(readSource(t, a.source), a.quote) {
			t.Errorf("%s no longer says %q; update this test", a.source, a.quote)
		}
		followed := 0
		for name, original := range policies {
			p := proto.CloneOf(original)
			if a.applies != nil && !a.applies(p.GetPools()[0]) {
				continue
			}
			followed++
			a.follow(p.GetPools()[0])
			if _, refused := policy.Validate(p); len(refused) > 0 {
				t.Errorf("%s says %q, which is refused for %s: %v", a.source, a.quote, name, refused)
			}
		}
		if followed == 0 {
			t.Errorf("%q applies to no policy", a.quote)
		}
	}
}

// A setting that the pages begin to name must be tried too.
func TestAdviceCoversTheSettingsThatThePagesName(t *testing.T) {
	fields := map[string]bool{}
	var collect func(protoreflect.MessageDescriptor)
	collect = func(m protoreflect.MessageDescriptor) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			fields[string(f.Name())] = true
			if inner := f.Message(); inner != nil && inner.ParentFile().Package() == "admit.v1" && inner != m && !strings.HasPrefix(string(inner.Name()), "Envoy") {
				collect(inner)
			}
		}
	}
	collect((&admitv1.Pool{}).ProtoReflect().Descriptor())
	quoted := "`keys` `one_shot` `period` `refill`" // named as causes or conditions, and not as advice
	for _, a := range allAdvice(t) {
		quoted += a.quote
	}
	for _, page := range []string{"README.md", knownLimits} {
		for _, span := range regexp.MustCompile("`(?:\\w+\\.)?(\\w+)`").FindAllStringSubmatch(readSource(t, page), -1) {
			if fields[span[1]] && !strings.Contains(quoted, span[0]) {
				t.Errorf("%s names %s; add its advice to this file", page, span[0])
			}
		}
	}
}
