package convert

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestQuotaFieldsAreValidated(t *testing.T) {
	type amounts = map[string]int64
	many := func(n int) amounts {
		m := amounts{}
		for i := range n {
			m[strconv.Itoa(i)] = 1
		}
		return m
	}
	costs := func(m amounts) proto.Message { return acquire(func(r *admitv1.AcquireRequest) { r.Costs = m }) }
	key := func(name, value string) proto.Message {
		return acquire(func(r *admitv1.AcquireRequest) { r.Keys = map[string]string{name: value} })
	}
	in := func(d time.Duration) *admitv1.EntrySpec_DeadlineIn {
		return &admitv1.EntrySpec_DeadlineIn{DeadlineIn: durationpb.New(d)}
	}
	for name, c := range map[string]struct {
		req  proto.Message
		want string
	}{
		"costs at their bounds":    {costs(amounts{"in": 0, "out": MaxCost}), ""},
		"costs beyond them":        {costs(amounts{"in": -1, "out": MaxCost + 1}), "costs[in] costs[out]"},
		"32 costs":                 {costs(many(32)), ""},
		"33 costs":                 {costs(many(33)), "costs"},
		"a meter without a name":   {costs(amounts{"": 1}), "costs"},
		"a meter that packs twice": {costs(amounts{"a=1,b": 1}), "costs"},
		"any text as a key":        {key("user", "a=1:b,\n"+strings.Repeat("x", 249)), ""},
		"a long key":               {key("user", strings.Repeat("x", 257)), "keys[user]"},
		"an empty key":             {key("user", ""), "keys[user]"},
		"a bad key name":           {key("a=b", "x"), "keys"},
		"a release": {
			&admitv1.ReleaseRequest{Token: goodToken, ActualCosts: amounts{"in": -1}, Observed: amounts{"b": -1}}, "actual_costs[in] observed[b]",
		},
		"the deadline outcome": {&admitv1.ReleaseRequest{Token: goodToken, Outcome: admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED}, "outcome"},
		"an entry's costs": {
			schedule(func(e *admitv1.EntrySpec) { e.Cost, e.Costs = proto.Int64(0), amounts{"in": -1} }), "entries[1].costs[in] entries[1].cost",
		},
		"a deadline in 1 ms": {schedule(func(e *admitv1.EntrySpec) { e.Deadline = in(time.Millisecond) }), ""},
		"a deadline in 0":    {schedule(func(e *admitv1.EntrySpec) { e.Deadline = in(0) }), "entries[1].deadline_in"},
		"a deadline at the epoch": {
			schedule(func(e *admitv1.EntrySpec) {
				e.Deadline = &admitv1.EntrySpec_DeadlineAt{DeadlineAt: &timestamppb.Timestamp{}}
			}), "entries[1].deadline_at",
		},
		"a recurring deadline": {
			schedule(func(e *admitv1.EntrySpec) {
				e.Deadline, e.Recurrence = in(time.Hour), &admitv1.EntrySpec_Cadence{Cadence: "hot"}
			}), "entries[1].deadline_in",
		},
	} {
		if err := read(c.req); fieldsOf(err) != c.want {
			t.Errorf("%s: got %v, want the fields %q", name, err, c.want)
		}
	}
}
