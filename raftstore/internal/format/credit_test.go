package format

import (
	"reflect"
	"testing"

	"github.com/admitd/admit/admission"
)

func TestCreditsAndUnbilledSurviveTheLog(t *testing.T) {
	for _, op := range []admission.Op{
		&admission.CreditBucket{Pool: "mail", Bucket: "b", Tenant: "acme", Key: "u7", Tokens: 5, Fill: true},
		&admission.SetBillingPeriod{Pool: "mail", Tenant: "acme", Period: admission.BillingPeriod{Bucket: "b", Start: 1, TopUp: 2}},
		&admission.SetBillingPeriod{Pool: "mail", Tenant: "acme", Period: admission.BillingPeriod{Bucket: "b", Start: 1, TopUp: 5, Refunded: 3}},
		&admission.Release{Outcome: admission.OutcomeFailed, Unbilled: true},
	} {
		e, _, err := DecodeCommand(1, encode(t, Stamp{Proposal: 1}, op))
		if err != nil || !reflect.DeepEqual(e.Ops, []admission.Op{op}) {
			t.Errorf("got %+v, %v; want %+v", e.Ops, err, op)
		}
	}
}
