package recording

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission"
)

// heldColumn is a computed column of a call record: how long the call held its permit.
const heldColumn = "duration_ms minus wait_ms"

// proxyFormat returns the format of admitd proxy's call records. Records from 0.3.0 have only LLM token counts, and a
// price in a column called cost.
func proxyFormat(split func(*table, string) error) *format {
	return &format{
		name: "call records of admitd proxy", split: split, proxy: true, timesKnown: true, elapsed: "duration_ms=duration_ms",
		isRequest: func(t *table) bool { return t.get("msg") == "call" && t.get("request_id") != "" },
		defaults: append(strings.Fields(`time=time tenant=tenant category=category pool=pool cost=costs.total actual_cost=actual_costs.total
			actual_cost=input_tokens+output_tokens actual_costs.total=input_tokens+output_tokens actual_costs.tokens=input_tokens+output_tokens
			actual_costs.input=input_tokens actual_costs.output=output_tokens actual_money=cost`), "duration_ms="+heldColumn),
	}
}

// splitCallText reads the proxy's text format.
func splitCallText(t *table, line string) (err error) {
	if !strings.Contains(line, " msg=call ") {
		return errOtherLine
	}
	for line != "" {
		var name, value string
		name, value, line, err = cutWord(line)
		t.put(name, value)
	}
	return err
}

// prepareCall adds computed columns, such as heldColumn, to a row of the proxy's call log, and reports whether the
// call asked for a permit.
func (r *fileReader) prepareCall() (asked bool, _ error) {
	t := r.table
	total, totalErr := strconv.ParseFloat(t.get("duration_ms"), 64)
	waited, waitErr := strconv.ParseFloat(t.get("wait_ms"), 64)
	if totalErr != nil || waitErr != nil {
		return false, errors.New("expected numbers in wait_ms and duration_ms; the line may be cut off")
	}
	r.row.unsent = t.get("attempts") == ""
	if !r.row.unsent {
		t.put(heldColumn, strconv.FormatFloat(max(total-waited, 0), 'f', 3, 64))
	}
	if t.get("pool") == "" {
		return r.prepareOldCall(), nil
	}
	for _, list := range [...]string{"costs", "actual_costs", "keys"} {
		for item := range strings.SplitSeq(t.get(list), ",") {
			if name, value, found := strings.Cut(item, "="); found {
				t.put(list+"."+name, value)
			}
		}
	}
	return t.get("costs") != "", nil
}

func (r *fileReader) prepareOldCall() (asked bool) {
	t := r.table
	if status := t.get("status"); r.row.unsent && (t.get("tenant") == "" || (status != "429" && status != "499")) {
		return false
	}
	r.note("records of admit 0.3.0 or earlier, which lack the pool, the category and the estimate")
	all, err := strconv.Atoi(t.get("input_tokens"))
	cached, _ := strconv.Atoi(t.get("cache_read_tokens"))
	if err == nil && t.get("endpoint") == "messages" { // Anthropic's meters do not count cache reads
		t.put("input_tokens", strconv.Itoa(all-cached))
	}
	return true
}

// servedCalls sums the usage and durations of the calls that the proxy forwarded, by tenant. The key "" has the sums
// over all tenants.
//
// A refused call never ran, but the replayed policy may admit it. It is then assumed to last as long as its tenant's
// average call, and to use the same fraction of its estimate: if served calls used 300 of 1,000 estimated tokens, one
// with an estimate of 50 uses 15.
type servedCalls map[string]*callSums

type callSums struct {
	duration sum
	amounts  []sum
}

type sum struct{ calls, estimate, actual float64 }

func (s *sum) add(a amount) {
	if a.actual != admission.Absent {
		*s = sum{s.calls + 1, s.estimate + float64(a.estimate), s.actual + float64(a.actual)}
	}
}

func (s servedCalls) add(tenant string, r *row) {
	for _, name := range [...]string{tenant, ""} {
		sums := s[name]
		if sums == nil {
			sums = &callSums{amounts: make([]sum, len(r.amounts))}
			s[strings.Clone(name)] = sums
		}
		sums.duration.add(amount{actual: r.duration})
		for i, a := range r.amounts {
			sums.amounts[i].add(a)
		}
	}
}

// estimate fills in what the row of a refused call lacks.
func (s servedCalls) estimate(tenant string, r *row) {
	sums := cmp.Or(s[tenant], s[""])
	if sums == nil {
		return
	}
	round := func(x float64) int64 { return int64(math.Round(min(x, admission.MaxTokens))) }
	if r.duration == admission.Absent && sums.duration.calls > 0 {
		r.duration = round(sums.duration.actual / sums.duration.calls)
	}
	old := r.amounts[0].estimate == admission.Absent
	for i, served := range sums.amounts {
		switch a := &r.amounts[i]; {
		case a.actual != admission.Absent || served.calls == 0:
		case a.estimate != admission.Absent && served.estimate > 0:
			a.actual = round(float64(a.estimate) * served.actual / served.estimate)
		case a.estimate == admission.Absent && old:
			mean := round(served.actual / served.calls)
			*a = amount{mean, mean}
		}
	}
}
