package apitest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const ledgerPolicy = `
pools:
- name: llm
  usage: {by: [model]}
  buckets:
  - {name: hour, scope: TENANT, money: 50.00, window: HOUR, meter: money}
  - {name: day, scope: TENANT, money: 50.00, window: DAY, meter: money}
  - {name: month, scope: TENANT, money: 50.00, window: MONTH, meter: money}
  - {name: twin, scope: TENANT, money: 50.00, window: MONTH, meter: money.budget}
  - {name: trial, scope: TENANT, capacity: 50, one_shot: true}
`

// firstDay is the date on which a Store's clock starts.
const firstDay = "2026-01-02"

func (f *Store) pass(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.at, f.wall = f.at.Add(d), f.wall.Add(d)
}

// spend releases a permit whose cost is an estimate.
func spend(t *testing.T, h *harness, tenant, model string, money int64) {
	t.Helper()
	granted, err := h.Acquire(Soon(t), &admitv1.AcquireRequest{
		Pool: "llm", Tenant: tenant, Keys: map[string]string{"model": model}, Costs: map[string]int64{"money": money, "money.budget": money},
	})
	if err == nil {
		_, err = h.Release(Soon(t), &admitv1.ReleaseRequest{Token: granted.GetDecision().GetPermit().GetToken(), Estimated: true})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func refund() *admitv1.CorrectUsageRequest {
	return &admitv1.CorrectUsageRequest{Pool: "llm", Tenant: "acme", Date: firstDay, Meters: map[string]int64{"money": -400}}
}

func TestACorrectionChangesTheBudgetsThatStillCountItsDay(t *testing.T) {
	const day = 24 * time.Hour
	for later, want := range map[time.Duration]map[string]int64{
		0:         {"hour": 1100, "day": 1100, "month": 1100, "twin": 1100, "trial": 5},
		time.Hour: {"hour": 1000, "day": 1100, "month": 1100, "twin": 1100, "trial": 5},
		day:       {"hour": 1000, "day": 1000, "month": 1100, "twin": 1100, "trial": 5},
		31 * day:  {"hour": 1000, "day": 1000, "month": 1000, "twin": 1000, "trial": 5},
	} {
		store := StoreWith(t, ledgerPolicy)
		h := start(t, store)
		usage := admitv1.NewUsageServiceClient(h.Conn)
		spend(t, h, "acme", "large", 500)
		store.pass(later)
		spend(t, h, "acme", "small", 1000)
		in := refund()
		in.Keys, in.Cost = map[string]string{"model": "large"}, 3
		resp, err := usage.CorrectUsage(Soon(t), in)
		if row := resp.GetRow(); err != nil || row.GetGroup()["day"] != firstDay || len(row.GetEstimatedMeters()) != 0 ||
			!maps.Equal(row.GetMeters(), map[string]int64{"money": 100, "money.budget": 100}) {
			t.Fatalf("after %s: got %v, %v", later, resp, err)
		}
		if skipped := slices.Contains(resp.GetSkippedBudgets(), "hour"); skipped != (later > 0) || slices.Contains(resp.GetSkippedBudgets(), "trial") {
			t.Errorf("after %s: skipped %v", later, resp.GetSkippedBudgets())
		}
		list, err := usage.ListBudgets(Soon(t), &admitv1.ListBudgetsRequest{Pool: "llm", Tenant: "acme"})
		spent := map[string]int64{}
		for _, b := range list.GetBudgets() {
			spent[b.GetBucket()] = b.GetSpent()
		}
		if err != nil || !maps.Equal(spent, want) {
			t.Errorf("after %s: spent %v, %v; want %v", later, spent, err, want)
		}
	}
}

func TestAFollowerForwardsACorrection(t *testing.T) {
	lead, follow := StoreWith(t, ledgerPolicy), StoreWith(t, ledgerPolicy)
	leader := startWith(t, lead, inPlain, insecure.NewCredentials())
	follower := startWith(t, follow, inPlain, insecure.NewCredentials())
	spend(t, leader, "acme", "large", 500)
	spend(t, follower, "acme", "large", 500) // in place of replication
	follow.Follow(Listening(t, leader.server))
	usage := admitv1.NewUsageServiceClient(follower.Conn)
	resp, err := usage.CorrectUsage(Soon(t), refund())
	if err != nil || resp.GetRow().GetMeters()["money"] != 100 || len(resp.GetBudgets()) != 4 ||
		resp.GetDecided().GetIndex() != lead.Index || lead.Index != follow.Index+1 {
		t.Fatalf("got %v, %v", resp, err)
	}
	_, err = usage.CorrectUsage(Soon(t), refund())
	if got := tell(t, err); got.code != codes.InvalidArgument || got.fields != "meters" {
		t.Errorf("the leader's refusal arrives as %+v", got)
	}
}

func TestCorrectionRefusals(t *testing.T) {
	h := start(t, StoreWith(t, ledgerPolicy+"- {name: plain}"))
	spend(t, h, "acme", "large", 500)
	for want, change := range map[string]func(*admitv1.CorrectUsageRequest){
		"InvalidArgument INVALID_FIELD date":   func(in *admitv1.CorrectUsageRequest) { in.Date = "2026-01" },
		"InvalidArgument INVALID_FIELD tenant": func(in *admitv1.CorrectUsageRequest) { in.Tenant = "" },
		"InvalidArgument INVALID_FIELD meters": func(in *admitv1.CorrectUsageRequest) { in.Meters = nil },
		"NotFound TARGET_NOT_FOUND ":           func(in *admitv1.CorrectUsageRequest) { in.Date = "2026-01-01" },
		"NotFound POOL_NOT_FOUND ":             func(in *admitv1.CorrectUsageRequest) { in.Pool = "typo" },
		"FailedPrecondition USAGE_DISABLED ":   func(in *admitv1.CorrectUsageRequest) { in.Pool = "plain" },
	} {
		in := refund()
		change(in)
		_, err := admitv1.NewUsageServiceClient(h.Conn).CorrectUsage(Soon(t), in)
		if got := tell(t, err); fmt.Sprint(got.code, " ", got.reason, " ", got.fields) != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestAReportSaysWhatAFullDayHasFolded(t *testing.T) {
	h := start(t, StoreWith(t, strings.Replace(ledgerPolicy, "[model]", "[model], rows_per_day: 10", 1)))
	wantReport := func(tenant, by string, folded bool, incomplete ...string) {
		t.Helper()
		got, err := admitv1.NewUsageServiceClient(h.Conn).GetUsage(Soon(t), &admitv1.GetUsageRequest{Pool: "llm", Tenant: tenant, By: []string{by}})
		if err != nil || got.GetDetailFolded() != folded || !slices.Equal(got.GetIncompleteDates(), incomplete) {
			t.Errorf("tenant %q by %s: got %v, %v; want %t and %v", tenant, by, got, err, folded, incomplete)
		}
	}
	spend(t, h, "acme", "large", 1)
	wantReport("", "model", false)
	for i := range 12 {
		spend(t, h, "acme", fmt.Sprint("m", i), 1)
	}
	wantReport("", "model", true)
	wantReport("", "tenant", false)
	for i := range 12 {
		spend(t, h, fmt.Sprint("t", i), "large", 1)
	}
	wantReport("", "tenant", false, firstDay)
	wantReport("t11", "tenant", false, firstDay)
	wantReport("acme", "tenant", false)
}

func TestARenewalLowersOnlyOnePermit(t *testing.T) {
	store := StoreWith(t, ledgerPolicy)
	h := start(t, store)
	granted, _ := h.Acquire(Soon(t), &admitv1.AcquireRequest{Pool: "llm", Tenant: "acme", Costs: map[string]int64{"money": 900}})
	token := granted.GetDecision().GetPermit().GetToken()
	in := &admitv1.RenewRequest{Tokens: []string{token, token}, Costs: map[string]int64{"money": 200}}
	if _, err := h.Renew(Soon(t), in); tell(t, err).code != codes.InvalidArgument {
		t.Errorf("two tokens: got %v", err)
	}
	in.Tokens = in.Tokens[:1]
	if _, err := h.Renew(Soon(t), in); err != nil {
		t.Fatal(err)
	}
	if got := store.State.Budgets(admission.Instant(0), "llm", "acme")[0]; got.Reserved != 200 {
		t.Errorf("got %+v, want 200 reserved", got)
	}
}
