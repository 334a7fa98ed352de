package simulate

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// expectation is one item of a workload's expect list. It is either a measurement that
// must lie between lo and hi, or a law: an invariant that must hold throughout the run.
type expectation struct {
	line int
	name string
	// shown is the selector as text, for the report.
	shown  string
	of     selector
	lo, hi float64
	kind   *check
}

// selector restricts a measurement to a part of the run. An empty pool, lane, stream or
// tenant matches all. The parser defaults the period to the workload's duration.
type selector struct {
	pool, lane, stream, tenant, bucket string
	reason                             admission.Reason
	streams                            []string
	backend                            string
	period
}

// unit is how the bounds of a measure are written.
type unit uint8

const (
	unitCount unit = iota
	unitPart
	unitDuration
)

// check is a kind of expectation.
type check struct {
	unit unit
	// fields lists the selector fields that the expectation accepts.
	fields []string
	// measure returns the value, or NaN where there was nothing to measure.
	measure func(r *run, of selector) float64
	// prepare and law are for invariants. prepare, if set, turns on tracking before the
	// run, and law returns the verdict afterwards.
	prepare func(r *run)
	law     func(r *run) verdict
}

func (e expectation) prepare(r *run) {
	if e.kind.prepare != nil {
		e.kind.prepare(r)
	}
}

// verdict is the result of checking a law (an invariant).
type verdict struct {
	// breach describes the first violation, or is empty. held is shown if there was
	// none, such as how close the run came to the bound.
	breach, held string
	// cases counts how often the law applied.
	cases int64
}

// Check is the result of one expectation.
type Check struct {
	Line  int    `json:"line" yaml:"line"`
	Name  string `json:"name" yaml:"name"`
	Of    string `json:"of,omitempty" yaml:"of,omitempty"`
	Holds bool   `json:"holds" yaml:"holds"`
	Want  string `json:"want" yaml:"want"`
	Got   string `json:"got" yaml:"got"`
	// Doubts is the length of Report.Doubts.
	Doubts int `json:"doubts,omitempty" yaml:"doubts,omitempty"`
}

// String returns a line: what was measured, want, got.
func (c Check) String() string {
	what := c.Name
	if c.Of != "" {
		what += " {" + c.Of + "}"
	}
	return fmt.Sprintf("%s: want %s, got %s", what, c.Want, c.Got)
}

func (e expectation) check(r *run) Check {
	c := Check{Line: e.line, Name: e.name, Of: e.shown}
	if why := r.playback.unappliedRules(); why != "" {
		c.Want, c.Got = "a replay of the pool's gateway rules", why
		return c
	}
	if e.kind.law != nil {
		v := e.kind.law(r)
		c.Want, c.Got, c.Holds = "no breach", v.held, v.breach == "" && v.cases > 0
		if v.breach != "" {
			c.Got = v.breach
		} else if v.cases == 0 {
			c.Got = "nothing that it is about"
		}
		return c
	}
	value := e.kind.measure(r, e.of)
	c.Want, c.Got = e.want(), e.kind.unit.write(value)
	c.Holds = e.lo <= value && value <= e.hi // false if value is NaN
	return c
}

func (e expectation) want() string {
	lo, hi := e.kind.unit.write(e.lo), e.kind.unit.write(e.hi)
	switch {
	case e.lo == e.hi:
		return lo
	case math.IsInf(e.hi, 1):
		return "at least " + lo
	case math.IsInf(e.lo, -1):
		return "at most " + hi
	}
	return "between " + lo + " and " + hi
}

func (u unit) write(x float64) string {
	switch {
	case math.IsNaN(x):
		return "nothing to measure"
	case u == unitDuration:
		return shortSpan(time.Duration(x))
	case u == unitPart:
		return strings.TrimRight(strings.TrimRight(fmt.Sprintf("%.4f", x), "0"), ".")
	}
	return fmt.Sprintf("%.0f", x)
}

// picks reports whether the selector matches a source.
func (of *selector) picks(s *source) bool {
	return (of.pool == "" || of.pool == s.stream.Pool) &&
		(of.lane == "" || of.lane == s.lane.name) &&
		(of.stream == "" || of.stream == s.stream.Name) &&
		(of.tenant == "" || of.tenant == s.want.tenant.id)
}

func (r *run) picked(of selector) []*source {
	return slices.DeleteFunc(slices.Clone(r.sources), func(s *source) bool { return !of.picks(s) })
}

// waits returns the wait times of all grants to the selected sources.
func (r *run) waits(of selector) durations {
	var all durations
	for _, s := range r.picked(of) {
		all = append(all, s.waits...)
	}
	return all
}

// sum adds up count over the selected sources.
func (r *run) sum(of selector, count func(*source) int64) float64 {
	n := int64(0)
	for _, s := range r.picked(of) {
		n += count(s)
	}
	return float64(n)
}
