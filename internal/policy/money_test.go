package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/policy"
)

// amountPlaces are the places of a policy that take an amount, with a meter and the amount to fill in.
var amountPlaces = []string{
	"pools: [{name: p, buckets: [{name: b, scope: TENANT, meter: %s, window: MONTH, %s}]}]",
	"pools: [{name: p, buckets: [{name: b, scope: TENANT, meter: %s, window: MONTH, capacity: 9}], tenants: {overrides: [{id: a, buckets: {b: {%s}}}]}}]",
}

func TestMoneyIsInCurrencyUnits(t *testing.T) {
	same := func(file, meter, written, meant string) {
		t.Helper()
		got, _, err := policy.Load("p.yaml", fmt.Appendf(nil, file, meter, written))
		want, _, wantErr := policy.Load("p.yaml", fmt.Appendf(nil, file, meter, meant))
		if err != nil || wantErr != nil || !proto.Equal(got, want) {
			t.Errorf("%s in %s: got %v, %v; want %v, %v", written, file, got, err, want, wantErr)
		}
	}
	for _, file := range amountPlaces {
		same(file, "money", "money: 50.00", "capacity: 50000000")
		same(file, "money", "money: 50", "capacity: 50000000")
		same(file, "money.budget", `money: "0.000001"`, "capacity: 1")
		same(file, "money", "capacity: 50000000.0", "capacity: 50000000")
		same(file, "input", "capacity: 100.00", "capacity: 100")
	}
	same("pools: [{name: p, buckets: [{name: b, scope: POOL, meter: %s, period: 1h, %s}]}]", "money",
		"money: 49.99, refill_money: 0.25", "capacity: 49990000, refill: 250000")
}

func TestAWrongAmountOfMoneyIsOneProblem(t *testing.T) {
	for _, file := range amountPlaces {
		for _, c := range []struct{ meter, amount, want string }{
			{"money", "capacity: 50.00", "write money: 50.00"},
			{"money", "capacity: 49.99", "write money: 49.99"},
			{"input", "money: 50.00", "only in a bucket with the meter money; use capacity"},
			{"money", "money: 50.00, capacity: 5", "either this or capacity"},
			{"money", "money: 0.0000001", "at most six decimals"},
			{"money", "money: 0", "above 0"},
			{"money", "money: -5.00", "above 0"},
		} {
			_, _, err := policy.Load("p.yaml", fmt.Appendf(nil, file, c.meter, c.amount))
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Count(err.Error(), "p.yaml:") != 1 {
				t.Errorf("%s in %s: got %v, want only %q", c.amount, file, err, c.want)
			}
		}
	}
}
