package htmlreport

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
)

// shownLimits is how many of a pool's demand charts are visible without expanding the rest.
const shownLimits = 4

// charts are those of one pool.
type charts struct {
	// Demand has the charts sorted by their peak ratio of demand to limit, highest first.
	// MoreDemand has those beyond shownLimits.
	Demand, MoreDemand []chart
	Requests           chart
	// Waits omits the lanes in which no granted request waited.
	Waits []chart
}

// chart is one section of the page. report.js draws it from its JSON.
type chart struct {
	Title string `json:"-"`
	Note  string `json:"-"`
	// Start is a Unix time if UTC is set, and otherwise 0. It and Step are in seconds.
	UTC   bool    `json:"utc"`
	Start float64 `json:"start"`
	Step  float64 `json:"step"`
	// Unit names a format in report.js.
	Unit   string   `json:"unit"`
	Series []series `json:"series"`
	Limit  *float64 `json:"limit,omitempty"`
}

type series struct {
	Name string `json:"-"`
	// Color is a variable of style.css.
	Color  string    `json:"color"`
	Values []float64 `json:"values"`
	// Holders has whose value each one is, or is nil.
	Holders []string `json:"holders,omitempty"`
}

// JSON returns the input of report.js.
func (c chart) JSON() (string, error) {
	text, err := json.Marshal(c)
	return string(text), err
}

func poolCharts(of *simulate.Charts, replay *simulate.ReplayReport) charts {
	blank := chart{UTC: replay != nil, Step: of.Step.Seconds(), Unit: "count"}
	if blank.UTC {
		blank.Start = float64(of.Start.UnixMicro()) / 1e6
	}
	out := charts{Requests: blank}
	out.Requests.Title, out.Requests.Note = "Requests and refusals", "per "+shortStep(of.Step)
	out.Requests.Series = []series{{Name: "requests", Color: "accent", Values: of.Requests}, {Name: "refused", Color: "refused", Values: of.Refused}}

	byPressure := func(a, b simulate.DemandChart) int { return cmp.Compare(highest(b.Ratios), highest(a.Ratios)) }
	for _, d := range slices.SortedStableFunc(slices.Values(of.Demand), byPressure) {
		out.Demand = append(out.Demand, demandChart(blank, d))
	}
	if len(out.Demand) > shownLimits {
		out.Demand, out.MoreDemand = out.Demand[:shownLimits], out.Demand[shownLimits:]
	}
	for _, w := range of.Waits {
		if highest(w.Max) > 0 {
			c := blank
			c.Title, c.Note, c.Unit = "Waits in lane “"+w.Lane+"”", "by the time of the grant", "seconds"
			c.Series = []series{{Name: "longest", Color: "stack3", Values: w.Max}, {Name: "mean", Color: "accent", Values: w.Mean}}
			out.Waits = append(out.Waits, c)
		}
	}
	return out
}

func demandChart(c chart, d simulate.DemandChart) chart {
	scope := strings.ToLower(d.Scope)
	c.Title, c.Note = "Demand on the "+scope+" limit “"+d.Limit+"”", "peak "+d.Amounts()
	limit, scale := float64(d.Allowed), float64(max(d.Allowed, 1)) // the ratios count a limit of 0 as 1
	switch {
	case d.Varies:
		c.Unit, limit, scale = "percent", 1, 1
	case d.Money:
		c.Unit, limit, scale = "money", limit/1e6, scale/1e6
	}
	demand := series{Name: "all tenants", Color: "accent", Holders: d.Holders}
	if scope != "pool" {
		demand.Name, c.Note = "busiest "+scope, c.Note+", by "+d.Busiest
	}
	for _, ratio := range d.Ratios {
		demand.Values = append(demand.Values, ratio*scale)
	}
	c.Series, c.Limit = []series{demand}, &limit
	return c
}

func highest(values []float64) (top float64) {
	for _, v := range values {
		top = max(top, v)
	}
	return top
}

// shortStep writes 1h0m0s as 1h.
func shortStep(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
