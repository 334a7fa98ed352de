package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

// expectation is one key of a step's expect.
type expectation struct {
	name  string
	line  int
	check check
}

// check compares a step's outcome with an expectation, and returns both values as text for the
// failure message.
type check func(o *outcome) (want, got string, ok bool)

// commonExpectKeys lists the expect keys that are valid for every verb.
var commonExpectKeys = []string{"grants", "expired"}

// expectReaders maps each expect key to the function that parses its value into a check.
var expectReaders = map[string]func(r *reader, s *step, node *yaml.Node) check{
	"granted":    count(func(o *outcome) int64 { return o.granted }),
	"shed":       count(func(o *outcome) int64 { return o.shed }),
	"replayed":   count(func(o *outcome) int64 { return o.replayed }),
	"borrowed":   count(func(o *outcome) int64 { return o.borrowed }),
	"would_shed": count(func(o *outcome) int64 { return o.wouldShed }),
	"waiting":    readWaiting,
	"grants":     names(func(o *outcome) []string { return o.grants }),
	"expired":    names(func(o *outcome) []string { return o.expired }),

	"reason":        word(lastReason),
	"error":         word(func(o *outcome) string { return orNone(o.refusal) }),
	"retry_after":   wait(lastRetryAfter),
	"next_due_in":   wait(func(o *outcome) time.Duration { return o.nextDueIn }),
	"max_grantable": count(lastMaxGrantable),
	"blocking":      readBlocking,
	"limits":        readLimits,

	"claims":   readClaims,
	"keys":     readKeys,
	"attempts": readAttempts,
	"held":     readHeld,
	"cost":     readClaimCost,
	"costs":    readClaimCosts,
	"due_at":   readDueAt,

	"waits_for": word(func(o *outcome) string { return orNone(o.waitsFor) }),
	"redriven":  count(func(o *outcome) int64 { return o.redriven }),
	"revoked":   count(func(o *outcome) int64 { return o.revoked }),

	"ok":             readOK,
	"result":         word(lastLease),
	"bucket_ignored": truth(func(o *outcome) bool { return o.bucketIgnored }),
	"at_max_hold":    truth(func(o *outcome) bool { return o.atMaxHold }),
	"loss_reason":    word(func(o *outcome) string { return orNone(lossNames[o.loss]) }),
	"returned":       count(func(o *outcome) int64 { return o.returned }),

	"active":         count(func(o *outcome) int64 { return o.run.health(o.pool).Active }),
	"dead":           count(func(o *outcome) int64 { return o.run.health(o.pool).Dead }),
	"skipped":        count(func(o *outcome) int64 { return o.run.health(o.pool).Skipped }),
	"due":            count(func(o *outcome) int64 { return o.run.due(o.pool) }),
	"tenants":        readTenants,
	"lanes":          readLanes,
	"buckets":        readBuckets,
	"tenant_buckets": readTenantBuckets,
	"dead_letters":   lastAttempts(func(a admission.Attempt) string { return outcomeName(a.Outcome) }),
	"failure_codes":  lastAttempts(func(a admission.Attempt) string { return a.FailureCode }),
	"workers":        lastAttempts(func(a admission.Attempt) string { return a.WorkerID }),
}

func (r *reader) expects(s *step, node *yaml.Node) {
	names := slices.Concat(s.verb.expects, commonExpectKeys)
	for _, p := range r.Known(node, "the expected results of "+s.verb.name, s.verb.name+" expectation", names) {
		read := expectReaders[p.Key.Value]
		s.expects = append(s.expects, expectation{p.Key.Value, p.Key.Line, read(r, s, p.Value)})
	}
}

func count(get func(o *outcome) int64) func(*reader, *step, *yaml.Node) check {
	return func(r *reader, _ *step, node *yaml.Node) check {
		b := r.bound(node)
		return func(o *outcome) (string, string, bool) { return b.check(get(o)) }
	}
}

// readWaiting reads the expected number of requests that the step queued or, for a state step,
// that are queued now.
func readWaiting(r *reader, s *step, node *yaml.Node) check {
	if s.verb.name == "state" {
		return count(func(o *outcome) int64 { return o.run.health(o.pool).Waiting })(r, s, node)
	}
	return count(func(o *outcome) int64 { return o.waiting })(r, s, node)
}

// names returns a reader for an expectation that is an ordered list of names.
func names(get func(o *outcome) []string) func(*reader, *step, *yaml.Node) check {
	return func(r *reader, _ *step, node *yaml.Node) check {
		want := r.Texts(node)
		return func(o *outcome) (string, string, bool) {
			got := get(o)
			return brackets(want), brackets(got), slices.Equal(want, got)
		}
	}
}

func word(get func(o *outcome) string) func(*reader, *step, *yaml.Node) check {
	return func(r *reader, _ *step, node *yaml.Node) check {
		want := r.Text(node)
		return func(o *outcome) (string, string, bool) {
			got := get(o)
			return want, got, strings.EqualFold(got, want)
		}
	}
}

func truth(get func(o *outcome) bool) func(*reader, *step, *yaml.Node) check {
	return func(r *reader, _ *step, node *yaml.Node) check {
		want := r.Flag(node)
		return func(o *outcome) (string, string, bool) { return fmt.Sprint(want), fmt.Sprint(get(o)), want == get(o) }
	}
}

// wait returns a reader for an expectation that is a duration or "none". The actual value is
// rounded up to milliseconds.
func wait(get func(o *outcome) time.Duration) func(*reader, *step, *yaml.Node) check {
	return func(r *reader, _ *step, node *yaml.Node) check {
		want := r.wait(node)
		return func(o *outcome) (string, string, bool) {
			got := roundUp(get(o))
			return waitText(want), waitText(got), got == want
		}
	}
}

func (r *reader) wait(node *yaml.Node) time.Duration {
	if node.Kind == yaml.ScalarNode && strings.EqualFold(node.Value, "none") {
		return admission.Absent
	}
	if _, err := input.Duration(node.Value); err != nil || node.Kind != yaml.ScalarNode {
		r.Fail(node, "expected a duration such as 1500ms, or none, got %s", policy.Found(node))
		return 0
	}
	return r.Duration(node, 0, maxSpan)
}

func waitText(d time.Duration) string {
	if d == admission.Absent {
		return "none"
	}
	return policy.Short(d)
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

func lastReason(o *outcome) string {
	if o.lastShed == nil {
		return "none"
	}
	return o.lastShed.Reason.String()
}

func lastRetryAfter(o *outcome) time.Duration {
	if o.lastShed == nil {
		return admission.Absent
	}
	return o.lastShed.RetryAfter
}

func lastMaxGrantable(o *outcome) int64 {
	if o.lastShed == nil {
		return admission.Absent
	}
	return o.lastShed.MaxGrantable
}

func readBlocking(r *reader, _ *step, node *yaml.Node) check {
	want := r.Texts(node)
	slices.Sort(want)
	return func(o *outcome) (string, string, bool) {
		var got []string
		if o.lastShed != nil {
			for _, l := range o.lastShed.Blocking {
				got = append(got, l.Name)
			}
		}
		slices.Sort(got)
		return brackets(want), brackets(got), slices.Equal(want, got)
	}
}

func lastLease(o *outcome) string {
	if len(o.leases) == 0 {
		return "none"
	}
	return leaseNames[o.leases[len(o.leases)-1]]
}

// readOK reads the expectation "ok": whether all of the step's renewals or releases succeeded.
func readOK(r *reader, _ *step, node *yaml.Node) check {
	want := r.Flag(node)
	return func(o *outcome) (string, string, bool) {
		got := []string{}
		all := len(o.leases) > 0
		for _, l := range o.leases {
			if l != admission.LeaseRenewed && l != admission.LeaseReleased {
				all = false
				got = append(got, leaseNames[l])
			}
		}
		return fmt.Sprint(want), strings.Join(append([]string{fmt.Sprint(all)}, got...), " "), all == want
	}
}
