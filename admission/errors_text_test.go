package admission

import (
	"strings"
	"testing"
)

func TestResultsKeepTheReleasedWording(t *testing.T) {
	const (
		released = "expected no id: the defaults are everybody's"
		shown    = "expected no id: defaults apply to all tenants"
	)
	policy := Policy{Pools: []PoolPolicy{{Name: "p", Defaults: TenantPolicy{ID: "a"}}}}
	if bad := policy.Validate(); len(bad) != 1 || bad[0].Message != shown {
		t.Errorf("Validate() = %v, want %q", bad, shown)
	}
	err := New().Apply(Entry{Index: 1, Ops: []Op{ApplyPolicy{Policy: policy}}})[0].(*PolicyResult).Err
	if err.Message != released || err.Text() != shown {
		t.Errorf("Message = %q and Text() = %q, want %q and %q", err.Message, err.Text(), released, shown)
	}
}

func TestInUseTextKeepsItsCounts(t *testing.T) {
	got := inUse(&pool{name: "p"}, "lane", "low", use{permits: 2, jobs: 3, waiters: 4}).Text()
	if want := "lane low of pool p cannot be removed: it has 2 live permits, 3 jobs and 4 waiting" +
		"; keep it until it is empty, or drain it with `admitctl policy apply --drain`"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextNamesWhatIsMissing(t *testing.T) {
	for want, err := range map[string]*Error{
		`pool "p" not found; `:           poolNotFound("p"),
		`pool "p" has no category "c"; `: unknownCategory("p", "c"),
		`pool "p" has no lane "l"; `:     unknownLane("p", "lanes", "l"),
		`pool "p" has no cadence "c"; `:  unknownCadence("p", "c"),
		"there is no such job":           jobNotFound("p", "t", "k"),
	} {
		if got := err.Text(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want the prefix %q", got, want)
		}
	}
}
