package format

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/admitd/admit/admission"
)

func TestCorrectionsSurviveTheLog(t *testing.T) {
	for _, op := range []admission.Op{
		&admission.Renew{Tokens: []admission.Token{{}}, Cost: 3, Costs: "money=5,"},
		&admission.Release{Outcome: admission.OutcomeDone, Estimated: true},
		&admission.CorrectUsage{
			Pool: "llm", Row: admission.UsageKey{Tenant: "acme", Category: "chat", Keys: admission.NewKeys(map[string]string{"model": "large"})},
			DayEnd: 7, Cost: -2, Meters: "input=4,money=-5,", Budgets: "month,",
		},
	} {
		e, _, err := DecodeCommand(1, encode(t, Stamp{Proposal: 1}, op))
		if err != nil || !reflect.DeepEqual(e.Ops, []admission.Op{op}) {
			t.Errorf("got %+v, %v; want %+v", e.Ops, err, op)
		}
	}
}

func TestEstimatesSurviveASnapshot(t *testing.T) {
	st := admission.NewAt(admission.LatestLevel())
	apply := func(op admission.Op) admission.Result {
		return st.Apply(admission.Entry{Index: st.Index() + 1, W: admission.Wall(noon.UnixNano()), Ops: []admission.Op{op}})[0]
	}
	apply(admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{Name: "llm", Usage: admission.UsagePolicy{Enabled: true}}}}})
	granted := apply(&admission.Acquire{Pool: "llm", Tenant: "acme", Cost: 3, Costs: "money=5,"}).(*admission.AcquireResult)
	apply(&admission.Release{
		Token: granted.Decision.Permit.Token, Outcome: admission.OutcomeDone, ActualCost: admission.Absent, RetryAfter: admission.Absent, Estimated: true,
	})
	restored, _, err := ReadSnapshot(bytes.NewReader(snapshotBytes(t, st)))
	if err != nil {
		t.Fatal(err)
	}
	ledger, _ := restored.Snapshot().Usage("llm")
	var sum admission.UsageTotals
	for day := range ledger.Days() {
		for r := range day.Rows("acme") {
			sum.Add(&r.Totals)
		}
	}
	if sum.EstimatedCost != 3 || len(sum.Meters) != 1 || sum.Meters[0].Estimated != 5 {
		t.Errorf("got %+v, want all of it estimated", sum)
	}
}
