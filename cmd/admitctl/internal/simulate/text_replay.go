package simulate

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/internal/policy"
)

func (r *Report) writeReplay(w io.Writer) {
	waiting := "requests do not wait"
	if r.Replay.MaxWait != "" {
		waiting = "requests wait for up to " + r.Replay.MaxWait
	}
	fmt.Fprintf(w, "%s from %s; %s\n", r.ShortSpan(), r.Replay.Start.Format(time.RFC3339), waiting)
	fmt.Fprint(w, onlyIf(len(r.Doubts) > 0, "\n"))
	for _, doubt := range r.Doubts {
		fmt.Fprintln(w, "doubt:", doubt)
	}
	for i := range r.Pools {
		r.Pools[i].writeImpact(w)
	}
	if c := r.Replay.Comparison; c != nil {
		c.write(w, len(r.Pools) > 1)
	}
	fmt.Fprintf(w, "\n%s%s\n", onlyIf(len(r.Doubts) > 0, "These results have "+doubtCount(len(r.Doubts))+", listed above.\n"), Caveat)
}

func doubtCount(n int) string { return fmt.Sprint(n, " doubt", onlyIf(n != 1, "s")) }

// Caution returns a remark such as "with 2 doubts" for a check that holds in a replay
// with doubts, and otherwise "".
func (c Check) Caution() string { return onlyIf(c.Holds && c.Doubts > 0, "with "+doubtCount(c.Doubts)) }

func (p *PoolReport) writeImpact(w io.Writer) {
	fmt.Fprintf(w, "\npool %s: %d of %d requests refused (%s), for %d of %d tenants\n",
		p.Pool, p.Total.Refused, p.Total.Requests, p.Total.refusedPercent(), p.TenantsRefused, p.TenantCount)
	rows := slices.Clone(p.Tenants)
	if p.Others != nil {
		rows = append(rows, *p.Others)
	}
	// The wait columns and UNFINISHED are left out if they would show only zeros.
	waited, left := p.Total.WaitMax != shortSpan(0), slices.ContainsFunc(rows, func(t TenantReport) bool { return t.Left > 0 })
	fmt.Fprintf(w, "\nTENANT\tREQUESTS\tREFUSED\tBY LIMIT\t%s%sPEAK\n", onlyIf(waited, "WAIT P50\tP99\tMAX\t"), onlyIf(left, "UNFINISHED\t"))
	for _, t := range rows {
		var causes []string
		for _, cause := range t.RefusedBy {
			causes = append(causes, cause.String())
		}
		peak := "-"
		if t.Peak != nil {
			peak = t.Peak.String()
		}
		fmt.Fprintf(w, "%s\t%d\t%d%s\t%s\t%s%s%s\n", t.Tenant, t.Requests, t.Refused, onlyIf(t.Refused > 0, " ("+t.refusedPercent()+")"),
			cmp.Or(strings.Join(causes, ", "), "-"), onlyIf(waited, t.WaitP50+"\t"+t.WaitP99+"\t"+t.WaitMax+"\t"), onlyIf(left, fmt.Sprint(t.Left, "\t")), peak)
	}
	fmt.Fprint(w, onlyIf(len(p.Shared) > 0, "\nSHARED LIMIT\tUSED\tPEAK\n"))
	for _, l := range p.Shared {
		fmt.Fprintf(w, "%s\t%s\t%s\n", l.Limit, Percent(l.Use), l.Amounts())
	}
	fmt.Fprint(w, onlyIf(len(p.Peaks) > 0, "\nLIMIT\tPEAKS OF\tP50\tP90\tP99\tMAX\n"))
	for _, l := range p.Peaks {
		fmt.Fprintf(w, "%s\t%s\t%s\n", l.Limit, l.Population(), strings.Join(l.Amounts(), "\t"))
	}
	fmt.Fprint(w, onlyIf(len(p.RefusedKeys) > 0, "\nLIMIT\tREFUSED MOST\tREFUSED\n"))
	for _, k := range p.RefusedKeys {
		fmt.Fprintf(w, "%s\t%s\t%d\n", k.Limit, k.Name(), k.Refused)
	}
}

// Population returns a text such as "32 tenants, per minute".
func (p PeakPercentiles) Population() string {
	return fmt.Sprintf("%d %s%s, %s", p.Count, strings.ToLower(p.Scope), onlyIf(p.Count != 1, "s"), p.Period)
}

// Amounts returns P50, P90, P99 and Max.
func (p PeakPercentiles) Amounts() (texts []string) {
	for _, n := range [...]int64{p.P50, p.P90, p.P99, p.Max} {
		texts = append(texts, policy.Amount(n, p.Money))
	}
	return texts
}

// Name returns the key value with its tenant.
func (k RefusedKey) Name() string { return holder{k.Tenant, k.Key}.String() }

func (c *Comparison) write(w io.Writer, namePools bool) {
	fmt.Fprintf(w, "\ntenants compared with %s: %d better off, %d worse off, %d unchanged\n", c.Baseline, c.Gain, c.Lose, c.Unchanged)
	fmt.Fprint(w, onlyIf(len(c.Losers)+len(c.Gainers) > 0, "\nTENANT\tCHANGE\tGRANTED\tREFUSED\tWAIT P99\n"))
	list := func(verb string, changes []Change) {
		for _, t := range changes {
			fmt.Fprintf(w, "%s%s\t%s\t%d -> %d\t%d -> %d\t%s -> %s\n", t.Tenant, onlyIf(namePools, " in "+t.Pool), verb,
				t.Before.Granted, t.After.Granted, t.Before.Refused, t.After.Refused, t.Before.WaitP99, t.After.WaitP99)
		}
	}
	list("loses", c.Losers)
	list("gains", c.Gainers)
}

func onlyIf(wanted bool, text string) string {
	if !wanted {
		return ""
	}
	return text
}

func (i *Impact) refusedPercent() string {
	return Percent(float64(i.Refused) / float64(max(i.Requests, 1)))
}

// Percent formats a fraction as a percentage, and never rounds a small one to zero.
func Percent(x float64) string {
	if 0 < x && x < 0.001 {
		return "<0.1%"
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*x), ".0") + "%"
}

// String formats the limit, the reason and the count. It omits a reason that only says
// that the bucket was empty.
func (r Refusals) String() string {
	if r.Limit == "" || strings.HasSuffix(r.Reason, "_RATE") {
		return fmt.Sprint(cmp.Or(r.Limit, r.Reason), " ", r.N)
	}
	return fmt.Sprintf("%s (%s) %d", r.Limit, r.Reason, r.N)
}

func (p Peak) String() string { return p.Limit + ": " + p.Amounts() }

// Amounts returns a text such as "240 of 100 per 1m".
func (p Peak) Amounts() string {
	return fmt.Sprintf("%s of %s %s", policy.Amount(p.Asked, p.Money), policy.Amount(p.Allowed, p.Money), p.Period)
}
