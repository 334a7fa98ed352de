package scenario

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
)

// The API's limits on request fields. The engine assumes that its caller has checked
// them.
const (
	maxTokens = 1 << 53
	minTTL    = time.Second
	maxTTL    = 24 * time.Hour
	maxDue    = 366 * 24 * time.Hour
	maxItems  = 1000
	maxWait   = time.Minute
	maxParts  = 10_000
)

// verb is an operation that a step can perform, such as acquire or release.
type verb struct {
	name    string
	fields  []field
	expects []string
	// check validates combinations of fields. It may be nil.
	check func(r *reader, c *call, node *yaml.Node)
	// do performs the verb once, and records the result in o.
	do func(r *run, c *call, s scope, o *outcome)
}

// field is a field of a verb.
type field struct {
	name     string
	read     func(r *reader, c *call, name string, node *yaml.Node)
	required bool
}

func must(name string, read func(*reader, *call, string, *yaml.Node)) field {
	return field{name: name, read: read, required: true}
}

func may(name string, read func(*reader, *call, string, *yaml.Node)) field {
	return field{name: name, read: read}
}

var verbs = []verb{
	{
		name: "acquire",
		fields: []field{
			must("pool", asText), must("tenant", asTenant), may("category", asText), may("cost", asNumber(1, maxTokens)),
			may("ttl", asDuration(minTTL, maxTTL)), may("request_id", asText), may("as", asText),
			may("max_wait", asDuration(0, maxWait)), may("lock_key", asLabel), may("dedupe_key", asLabel),
			may("rate_only", asFlag), may("settle", asFlag), may("backlog", asNumber(0, maxTokens)),
			may("costs", asAmounts), may("keys", asKeys), may("report_limits", asFlag),
			may("max_hold", asMaxHold), may("worker_id", asText),
		},
		expects: []string{
			"granted", "shed", "waiting", "borrowed", "replayed", "would_shed",
			"reason", "retry_after", "max_grantable", "blocking", "limits", "error",
		},
		do: (*run).acquire,
	},
	{
		name: "next_due",
		fields: []field{
			must("pool", asText), may("max_items", asNumber(1, maxItems)), may("ttl", asDuration(minTTL, maxTTL)),
			may("lanes", asTexts), may("categories", asTexts), may("request_id", asText), may("as", asText),
			may("tenant", asTenant), may("lane_limits", asLimits), may("node", asNode), may("batch", asBatch),
			may("max_hold", asMaxHold), may("worker_id", asText),
		},
		expects: []string{"claims", "keys", "attempts", "held", "next_due_in", "replayed", "cost", "costs", "due_at", "error"},
		do:      (*run).nextDue,
	},
	{
		name: "schedule",
		fields: []field{
			must("pool", asText), must("tenant", asTenant), must("key", asJobKey), may("category", asText), may("route", asLabel), may("group", asLabel),
			may("due_in", asDuration(0, maxDue)), may("max_attempts", asNumber(1, 1000)),
			may("every", asDuration(admission.MinEvery, admission.MaxPeriod)), may("cadence", asText),
			may("request_id", asText), may("dedupe", asFlag), may("rerun", asFlag),
			may("cost", asNumber(1, maxTokens)), may("costs", asAmounts),
			may("deadline_at", asTime), may("deadline_in", asDuration(time.Millisecond, maxDue)),
			may("lock_key", asLabel), may("keys", asKeys), may("ordered", asFlag), may("max_hold", asMaxHold), may("catch_up", asCatchUp),
		},
		expects: []string{"error"},
		check:   checkSchedule,
		do:      (*run).schedule,
	},
	{
		name:    "unschedule",
		fields:  []field{must("pool", asText), must("tenant", asTenant), must("key", asJobKey)},
		expects: []string{"error"},
		do:      (*run).unschedule,
	},
	{
		name:    "run_now",
		fields:  []field{must("pool", asText), must("tenant", asTenant), must("key", asJobKey)},
		expects: []string{"error"},
		do:      (*run).runNow,
	},
	{
		name:    "redrive",
		fields:  []field{must("pool", asText), may("failure_code", asCode)},
		expects: []string{"redriven"},
		do:      (*run).redrive,
	},
	{
		name:    "explain",
		fields:  []field{must("pool", asText), must("tenant", asTenant), must("key", asJobKey)},
		expects: []string{"reason", "blocking", "waits_for", "error"},
		do:      (*run).explain,
	},
	{
		name: "report_demand",
		fields: []field{
			must("pool", asText), must("tenant", asTenant), may("category", asText), may("backlog", asNumber(0, maxTokens)),
			may("ttl", asDuration(time.Millisecond, maxWait)),
		},
		expects: []string{"error"},
		do:      (*run).reportDemand,
	},
	{
		name:    "renew",
		fields:  []field{must("permit", asText), may("ttl", asDuration(minTTL, maxTTL))},
		expects: []string{"ok", "result", "at_max_hold", "loss_reason"},
		do:      (*run).renew,
	},
	{
		name: "release",
		fields: []field{
			must("permit", asText), may("outcome", asOutcome), may("actual_cost", asNumber(0, maxTokens)),
			may("retry_after", asDuration(0, maxDue)), may("bucket", asText), may("result", asFinding),
			may("tenant_only", asFlag), may("actual_costs", asAmounts), may("observed", asAmounts), may("unbilled", asFlag),
			may("failure_code", asCode), may("overloaded", asFlag), may("next_run_in", asDuration(0, maxDue)), may("next_run_at", asTime),
		},
		expects: []string{"ok", "result", "bucket_ignored", "loss_reason"},
		check:   checkRelease,
		do:      (*run).release,
	},
	{
		name:    "revoke",
		fields:  []field{must("pool", asText), may("permit", asText), may("worker_id", asText)},
		expects: []string{"revoked", "error"},
		check:   checkRevoke,
		do:      (*run).revoke,
	},
	{name: "pause", fields: pauseFields, check: checkTarget, do: (*run).pause},
	{name: "resume", fields: append([]field{may("key", asText)}, pauseFields...), check: checkTarget, do: (*run).resume},
	{
		name: "update_tenant",
		fields: []field{
			must("pool", asText), must("tenant", asTenant), may("weight", asNumber(1, admission.MaxWeight)),
			may("preferred_active", asNumber(0, admission.MaxSlots)), may("max_active", asNumber(1, admission.MaxSlots)),
			may("lane", asText), may("plan", asText), may("clear", asTexts),
		},
		expects: []string{"error"},
		do:      (*run).updateTenant,
	},
	{
		name:    "delete_tenant",
		fields:  []field{must("pool", asText), must("tenant", asTenant)},
		expects: []string{"error"},
		do:      (*run).deleteTenant,
	},
	{name: "reset_bucket", fields: bucketFields, expects: []string{"returned", "error"}, do: (*run).creditBucket},
	{
		name: "credit_bucket", fields: append([]field{must("tokens", asNumber(1, maxTokens))}, bucketFields...),
		expects: []string{"returned", "error"}, do: (*run).creditBucket,
	},
	{name: "policy", expects: []string{"error"}, do: (*run).applyPolicy},
	{name: "tick", do: (*run).tick},
	{name: "new_leader", fields: []field{must("gap", asDuration(0, maxSpan))}, do: (*run).newLeader},
	{name: "set_clock", fields: []field{must("to", asTime)}, do: (*run).setClock},
	{name: "restore", do: (*run).restore},
	{
		name:   "state",
		fields: []field{must("pool", asText)},
		expects: []string{
			"active", "waiting", "due", "dead", "skipped", "tenants", "lanes", "buckets", "tenant_buckets",
			"dead_letters", "failure_codes", "workers",
		},
		do: (*run).look,
	},
}

var bucketFields = []field{must("pool", asText), must("bucket", asText), may("tenant", asTenant), may("key", asText)}

var pauseFields = []field{
	must("pool", asText), may("tenant", asTenant), may("lane", asText), may("bucket", asText), may("group", asLabel),
}

func findVerb(name string) *verb {
	for i := range verbs {
		if verbs[i].name == name {
			return &verbs[i]
		}
	}
	return nil
}

func verbNames() []string {
	names := make([]string, len(verbs))
	for i, v := range verbs {
		names[i] = v.name
	}
	return names
}

func (v *verb) fieldNames() []string {
	names := make([]string, len(v.fields))
	for i, f := range v.fields {
		names[i] = f.name
	}
	return names
}

func (v *verb) field(name string) field {
	for _, f := range v.fields {
		if f.name == name {
			return f
		}
	}
	return field{}
}

func asText(r *reader, c *call, name string, node *yaml.Node) {
	c.texts[name] = r.Text(node)
}

var asTenant, asJobKey, asLabel, asCode = asID(admission.TenantID), asID(admission.JobKeyID), asID(admission.LabelID), asID(admission.CodeID)

func asID(kind admission.IDKind) func(*reader, *call, string, *yaml.Node) {
	return func(r *reader, c *call, name string, node *yaml.Node) {
		asText(r, c, name, node)
		if id := c.texts[name]; id != "" && !kind.Valid(scope{1, 1}.expand(id)) {
			r.Fail(node, "expected %s, got %q", kind.Rule(), id)
		}
	}
}

func asTexts(r *reader, c *call, name string, node *yaml.Node) {
	c.lists[name] = r.Texts(node)
}

func asNumber(least, most int64) func(*reader, *call, string, *yaml.Node) {
	return func(r *reader, c *call, name string, node *yaml.Node) {
		c.numbers[name] = r.Number(node, least, most)
	}
}

func asLimits(r *reader, c *call, _ string, node *yaml.Node) {
	c.limits = map[string]int64{}
	for _, p := range r.Pairs(node, "limits by lane") {
		c.limits[p.Key.Value] = r.Number(p.Value, 0, maxItems)
	}
}

func asAmounts(r *reader, c *call, name string, node *yaml.Node) { c.amounts[name] = r.Amounts(node) }

func asTime(r *reader, c *call, name string, node *yaml.Node) { c.times[name] = r.Time(node) }

func asKeys(r *reader, c *call, _ string, node *yaml.Node) {
	c.keys = map[string]string{}
	for _, p := range r.Named(node, "values by key, such as {user: u7}") {
		c.keys[p.Key.Value] = r.KeyValue(p.Value)
	}
}

func asBatch(r *reader, c *call, _ string, node *yaml.Node) { c.batch = r.Flag(node) }

func asNode(r *reader, c *call, _ string, node *yaml.Node) {
	for _, p := range r.Known(node, "id, owned, total", "key", []string{"id", "owned", "total"}) {
		switch p.Key.Value {
		case "id":
			c.node.ID = r.Text(p.Value)
		case "owned":
			c.node.Owned = r.Number(p.Value, 1, maxParts)
		case "total":
			c.node.Total = r.Number(p.Value, 1, maxParts)
		}
	}
	if c.node.ID == "" || c.node.Owned < 1 || c.node.Owned > c.node.Total {
		r.Fail(node, "expected an id, and owned from 1 to total")
	}
}

func asFlag(r *reader, c *call, name string, node *yaml.Node) {
	c.flags[name] = r.Flag(node)
}

func asDuration(least, most time.Duration) func(*reader, *call, string, *yaml.Node) {
	return func(r *reader, c *call, name string, node *yaml.Node) {
		c.durations[name] = r.Duration(node, least, most)
	}
}

var asMaxHold = asDuration(minTTL, admission.MaxPeriod)

func asCatchUp(r *reader, c *call, name string, node *yaml.Node) {
	c.texts[name] = r.Word(node, "OLDEST", "LATEST")
	if v := c.texts[name]; v != "OLDEST" && v != "LATEST" {
		r.Fail(node, "expected OLDEST or LATEST, got %s", policy.Found(node))
	}
}

var outcomes = map[string]admission.Outcome{
	"DONE": admission.OutcomeDone, "FAILED": admission.OutcomeFailed, "THROTTLED": admission.OutcomeThrottled,
	"NOT_STARTED": admission.OutcomeNotStarted, "DEAD": admission.OutcomeDead, "SNOOZED": admission.OutcomeSnoozed,
}

func asOutcome(r *reader, c *call, name string, node *yaml.Node) {
	c.texts[name] = r.Word(node, slices.Collect(maps.Keys(outcomes))...)
	if _, ok := outcomes[c.texts[name]]; !ok {
		r.Fail(node, "expected one of %s, got %s",
			strings.Join([]string{"DONE", "FAILED", "THROTTLED", "NOT_STARTED", "DEAD"}, ", "), policy.Found(node))
	}
}

func asFinding(r *reader, c *call, name string, node *yaml.Node) {
	c.texts[name] = r.Word(node, "hit", "miss")
	if v := c.texts[name]; v != "hit" && v != "miss" {
		r.Fail(node, "expected hit or miss, got %s", policy.Found(node))
	}
}

func checkSchedule(r *reader, c *call, node *yaml.Node) {
	_, every := c.durations["every"]
	_, cadence := c.texts["cadence"]
	if every && cadence {
		r.Fail(node, "every and cadence are mutually exclusive")
	}
	if c.flags["dedupe"] && (c.flags["rerun"] || every || cadence) {
		r.Fail(node, "dedupe cannot be combined with rerun, every or cadence")
	}
	_, at := c.times["deadline_at"]
	_, in := c.durations["deadline_in"]
	if (at && in) || ((at || in) && (every || cadence)) {
		r.Fail(node, "set only one of deadline_at, deadline_in, every and cadence")
	}
	if c.flags["ordered"] && (c.texts["lock_key"] == "" || every || cadence) {
		r.Fail(node, "ordered requires lock_key, and cannot be combined with every or cadence")
	}
	if c.texts["catch_up"] != "" && !every {
		r.Fail(node, "catch_up requires every")
	}
}

func checkRelease(r *reader, c *call, node *yaml.Node) {
	checkFailureCode(r, c, node)
	outcome, given := c.texts["outcome"]
	if _, found := c.texts["result"]; found && given && outcome != "DONE" {
		r.Fail(node, "result requires outcome DONE")
	}
	checkNextRun(r, c, node)
	if c.texts["outcome"] == "THROTTLED" {
		return
	}
	if _, given := c.durations["retry_after"]; given {
		r.Fail(node, "retry_after requires outcome THROTTLED")
	}
	if _, given := c.texts["bucket"]; given {
		r.Fail(node, "bucket requires outcome THROTTLED")
	}
}

func checkNextRun(r *reader, c *call, node *yaml.Node) {
	_, in := c.durations["next_run_in"]
	_, at := c.times["next_run_at"]
	switch outcome := cmp.Or(c.texts["outcome"], "DONE"); {
	case in && at:
		r.Fail(node, "give next_run_in or next_run_at, not both")
	case outcome == "SNOOZED" && !in && !at:
		r.Fail(node, "outcome SNOOZED requires next_run_in or next_run_at")
	case outcome != "SNOOZED" && outcome != "DONE" && outcome != "NOT_STARTED" && (in || at):
		r.Fail(node, "a next run requires outcome DONE, SNOOZED or NOT_STARTED")
	}
}

// targets lists the kinds of things that can be paused. Pausing a group also requires
// the tenant field.
var targets = []struct {
	field string
	kind  admission.TargetKind
}{
	{"tenant", admission.TargetTenant}, {"lane", admission.TargetLane}, {"bucket", admission.TargetBucket},
	{"group", admission.TargetGroup},
}

func checkTarget(r *reader, c *call, node *yaml.Node) {
	given := 0
	for _, t := range targets {
		if _, ok := c.texts[t.field]; ok && t.kind != admission.TargetGroup {
			given++
		}
	}
	_, group := c.texts["group"]
	_, tenant := c.texts["tenant"]
	_, bucket := c.texts["bucket"]
	if _, key := c.texts["key"]; key {
		if _, lane := c.texts["lane"]; !bucket || group || lane {
			r.Fail(node, "key requires bucket, and no other target than its tenant")
		}
	} else if group && !tenant {
		r.Fail(node, "group requires tenant")
	} else if given != 1 {
		r.Fail(node, "expected one of tenant, lane, bucket, got %d of them", given)
	}
}
