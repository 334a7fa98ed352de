package scenario

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/simleader"
)

// Result is how a test ended.
type Result struct {
	Test       string
	Line       int
	Mismatches []Mismatch
}

// Mismatch is one expectation that did not hold.
type Mismatch struct {
	File string
	Line int
	Test string
	// Step is the step's number, such as 2.1 for the first step inside step 2, followed
	// by the group's repetition, such as "(i=3)". It is empty for the test as a whole.
	Step string
	Want string
	Got  string
}

// String returns a line: file, test, step, want, got.
func (m Mismatch) String() string {
	where := fmt.Sprintf("%s:%d: %q", m.File, m.Line, m.Test)
	if m.Step != "" {
		where += ", step " + m.Step
	}
	return fmt.Sprintf("%s: want %s, got %s", where, m.Want, m.Got)
}

// maxMismatches is the number of mismatches after which a test stops. Later ones
// probably have the same cause.
const maxMismatches = 20

// epoch is the wall-clock time at which a test without `start` starts.
var epoch = admission.Wall(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())

// latest is the last instant that a test may reach, so that sums of times cannot
// overflow.
const latest = admission.Instant(maxSpan)

// owner is a tenant of a pool.
type owner struct{ pool, tenant string }

// run is the state of one running test.
type run struct {
	file *File
	test *Test

	state   *simleader.Leader
	now     admission.Instant
	nonce   uint64
	permits map[string]admission.Permit
	// waits maps each queued Acquire to its name in the test. ends has the waits that
	// ended since the last call to recordEndedWaits.
	waits map[admission.WaiterKey]string
	ends  []admission.WaitEnd
	// grants counts each tenant's grants since the test began.
	grants map[owner]int64

	mismatches []Mismatch
}

// Run runs every test of the file, in order.
func (f *File) Run() []Result {
	results := make([]Result, len(f.Tests))
	for i, t := range f.Tests {
		results[i] = Result{Test: t.Name, Line: t.Line, Mismatches: f.run(t)}
	}
	return results
}

func (f *File) run(t *Test) []Mismatch {
	r := &run{
		file: f, test: t, state: simleader.New(t.start), permits: map[string]admission.Permit{}, grants: map[owner]int64{},
		waits: map[admission.WaiterKey]string{},
	}
	op := admission.ApplyPolicy{Policy: t.policy.core, ExpectedRevision: admission.AnyRevision}
	if err := r.apply(op).(*admission.PolicyResult).Err; err != nil {
		return []Mismatch{{File: f.Name, Line: t.Line, Test: t.Name, Want: "the policy in force", Got: err.Error()}}
	}
	r.steps(t.steps, 0, "")
	return r.mismatches
}

// steps runs a list of steps as the i-th repetition of their group. suffix names that
// repetition in failure messages.
func (r *run) steps(steps []*step, i int64, suffix string) {
	for _, s := range steps {
		if len(r.mismatches) >= maxMismatches || !r.advance(s, suffix) {
			return
		}
		if s.verb != nil {
			r.do(s, i, suffix)
			continue
		}
		for k := range s.times {
			r.steps(s.steps, k+1, fmt.Sprintf("%s (i=%d)", suffix, k+1))
		}
	}
}

// advance moves the time to that of the step.
func (r *run) advance(s *step, suffix string) bool {
	if s.at == nil {
		return true
	}
	at := admission.Instant(s.at.d)
	if s.at.relative {
		at = r.now.Add(s.at.d)
	}
	if at < r.now || at > latest {
		want := fmt.Sprintf("a time from %s to %s", policy.Short(time.Duration(r.now)), policy.Short(time.Duration(latest)))
		r.mismatch(s.line, s.label+suffix, want, policy.Short(time.Duration(at)))
		return false
	}
	r.now = at
	return true
}

func (r *run) do(s *step, i int64, suffix string) {
	o := &outcome{run: r, nextDueIn: admission.Absent}
	for n := range s.times {
		if n > 0 {
			r.now = min(r.now.Add(s.every), latest)
		}
		s.verb.do(r, s.call, scope{n + 1, i}, o)
		r.recordEndedWaits(o)
	}
	label := s.label + suffix
	if o.failedWant != "" {
		r.mismatch(s.line, label, o.failedWant, o.failedGot)
	}
	if o.refusal != "" && !s.expectsError() {
		r.mismatch(s.line, label, "no error", fmt.Sprintf("%s: %s", o.refusal, o.message)+r.validCategories(o))
	}
	for _, e := range s.expects {
		if want, got, ok := e.check(o); !ok {
			r.mismatch(e.line, label, e.name+" "+want, got)
		}
	}
}

func (s *step) expectsError() bool {
	for _, e := range s.expects {
		if e.name == "error" {
			return true
		}
	}
	return false
}

func (r *run) mismatch(line int, step, want, got string) {
	r.mismatches = append(r.mismatches, Mismatch{
		File: r.file.Name, Line: line, Test: r.test.Name, Step: strings.TrimSpace(step), Want: want, Got: got,
	})
}

// apply applies the operations as one log entry, and returns the result of the first.
func (r *run) apply(ops ...admission.Op) admission.Result {
	results := r.state.Log(r.now, ops...)
	r.ends = append(r.ends, r.state.Ended()...)
	if len(results) == 0 {
		return nil
	}
	return results[0]
}

// recordEndedWaits moves the waits that have ended into the step's outcome.
func (r *run) recordEndedWaits(o *outcome) {
	for _, end := range r.ends {
		o.ended(r.waits[end.Waiter], end)
		delete(r.waits, end.Waiter)
	}
	r.ends = nil
}

func (r *run) wall() admission.Wall { return r.state.Wall(r.now) }

func (r *run) nextNonce() uint64 {
	r.nonce++
	return r.nonce
}

// validCategories lists the pool's categories if the step failed for an unknown one.
func (r *run) validCategories(o *outcome) string {
	current, _, _ := r.state.Policy()
	for i := range current.Pools {
		if p := &current.Pools[i]; p.Name == o.pool && o.refusal == string(admission.UnknownCategory) {
			return input.ValidCategories(slices.Sorted(maps.Keys(p.Categories)))
		}
	}
	return ""
}
