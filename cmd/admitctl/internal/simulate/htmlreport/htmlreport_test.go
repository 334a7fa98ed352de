package htmlreport

import (
	"fmt"
	"html"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
	"github.com/admitd/admit/internal/webui"
)

const markup = `"'></title></script><img src=x>`

// fill sets every field under v, so that a new one is tested too. A string gets its path and markup.
func fill(v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(path + markup)
	case reflect.Int, reflect.Int64:
		v.SetInt(1234567)
	case reflect.Float64:
		v.SetFloat(0.5)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), path)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value, path+"."+field.Name)
			}
		}
	}
}

func fullReport() (r *simulate.Report) {
	fill(reflect.ValueOf(&r).Elem(), "")
	return r
}

// render returns the page, and checks that it has the texts in this order.
func render(t *testing.T, r *simulate.Report, texts ...string) string {
	t.Helper()
	var out strings.Builder
	if err := Write(&out, r); err != nil {
		t.Fatal(err)
	}
	rest := html.UnescapeString(out.String())
	for _, text := range texts {
		_, after, found := strings.Cut(rest, text)
		if !found {
			t.Fatalf("%q is missing or out of order", text)
		}
		rest = after
	}
	return out.String()
}

func TestMarkupInEveryStringStaysText(t *testing.T) {
	var texts []string
	for _, path := range strings.Fields(`Replay.Files Replay.Policy Doubts Pools.Pool Checks.Of Baseline Losers.Tenant Gainers.Tenant
		Demand.Peak.Limit Waits.Lane Tenants.Tenant RefusedBy.Limit Impact.Peak.Limit Others.Tenant RefusedKeys.Limit Shared.Peak.Limit Read.File`) {
		texts = append(texts, path+markup)
	}
	got := render(t, fullReport(), texts...)
	for _, raw := range []string{"<img", `"'>`} {
		if before, _, found := strings.Cut(got, raw); found {
			t.Errorf("unescaped %s after %s", raw, before[max(0, len(before)-100):])
		}
	}
}

func TestTheAnswerComesFirstAndThenFailures(t *testing.T) {
	r := fullReport()
	p := &r.Pools[0]
	p.Total.Refused, p.TenantsRefused, p.TenantCount = 123456, 1, 1
	r.Checks = []simulate.Check{{Name: "grants", Holds: true}, {Name: "sheds"}}
	render(t, r, "123,456 of 1,234,567 requests refused (10", "1 of 1 tenant in", "1 of 2 failed", "failed</span> sheds", "held</span> grants", "(1,234,567 unfinished)")
}

func TestASimulationShowsTheTimeFromDueToDone(t *testing.T) {
	r := fullReport()
	r.Replay = nil
	got := render(t, r, "jobs never succeeded in lane", "Time from first due to done", "Lanes.Lane"+markup, "1,234,567", "Finish.P50"+markup, "Finish.P99"+markup, "Finish.Max"+markup)
	if strings.Contains(got, "<img") {
		t.Error("markup is not escaped")
	}
}

func TestThePageCarriesTheLicenceOfUPlot(t *testing.T) {
	render(t, fullReport(), webui.Asset("uplot/LICENSE"))
}

func TestAQuietPoolGetsSentences(t *testing.T) {
	r := fullReport()
	p := &r.Pools[0]
	p.Total.Refused, p.Charts.Demand, p.Charts.Waits[0].Max = 0, nil, []float64{0}
	render(t, r, "No request refused", "No limit applied", "No granted request had to wait")
	p.Total.Requests = 0
	render(t, r, "had no requests")
}

func TestDemandIsAnAmountUnlessTheLimitVaries(t *testing.T) {
	for _, c := range []struct {
		allowed       int64
		money, varies bool
		unit          string
		limit, peak   float64
	}{
		{60, false, false, "count", 60, 120},
		{0, false, false, "count", 0, 2},
		{5e6, true, false, "money", 5, 10},
		{5e6, true, true, "percent", 1, 2},
	} {
		demand := simulate.DemandChart{Peak: simulate.Peak{Allowed: c.allowed, Money: c.money}, Varies: c.varies, Ratios: []float64{0, 2}}
		got := poolCharts(&simulate.Charts{Demand: []simulate.DemandChart{demand}}, nil).Demand[0]
		if got.Unit != c.unit || *got.Limit != c.limit || !slices.Equal(got.Series[0].Values, []float64{0, c.peak}) {
			t.Errorf("%+v: got %v of %v as %s", c, got.Series, *got.Limit, got.Unit)
		}
	}
}

func TestTheLimitsUnderMostPressureAreShown(t *testing.T) {
	r := fullReport()
	c := r.Pools[0].Charts
	c.Step, c.Demand = time.Hour, nil
	for i := range 100 {
		c.Demand = append(c.Demand, simulate.DemandChart{Peak: simulate.Peak{Limit: fmt.Sprint("b", i)}, Ratios: []float64{float64(i)}})
	}
	render(t, r, "“b99”", "“b96”", "96 more limits", "“b95”", "“b0”", "</details>", "per 1h<")
}
