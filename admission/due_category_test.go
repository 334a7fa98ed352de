package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// twoKinds returns a pool whose workers may ask for exports or emails, but not for reports.
func twoKinds() PoolPolicy {
	return PoolPolicy{
		Name: "p", Lanes: []LanePolicy{{Name: "main"}, {Name: "low"}}, WorkerCategories: "email,export,",
		Categories: map[string]string{"export": "main", "email": "main", "report": "main"},
	}
}

// scheduleKind schedules n jobs whose keys are the category and a number.
func (s *story) scheduleKind(tenant, category string, n int) {
	s.Helper()
	for i := range n {
		spec := in(0, tenant, fmt.Sprint(category, i))
		spec.Category = category
		s.plan(spec)
	}
}

func (s *story) claimKind(n int, categories ...string) *NextDueResult {
	s.Helper()
	return s.claimFor(n, func(op *NextDue) { op.Categories = categories })
}

func keysIn(r *NextDueResult) string { return strings.Join(keys(r.Claims), " ") }

func TestPollClaimsOnlyItsCategories(t *testing.T) {
	s := tell(t, twoKinds())
	for _, category := range []string{"report", "export", "email"} {
		s.scheduleKind("a", category, 2)
	}
	first := s.claimKind(1, "email")
	want(t, "one kind", keysIn(first), "email0")
	report := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", HeldRows: 9, Call: first})
	want(t, "left by the call", fmt.Sprint(len(report.Held), report.Totals), fmt.Sprint(1, []HeldTotal{{BatchFull, 1}}))
	s.restoreFromSnapshot()
	want(t, "two kinds", len(s.claimKind(9, "email", "export").Claims), 3)
	_, helps := s.PollDelay(s.t, s.w, &NextDue{Pool: "p", MaxItems: 1, Categories: []string{"email"}})
	want(t, "other kinds wake the poll", helps, false)
	want(t, "no filter", keysIn(s.claimKind(9)), "report0 report1")
}

func TestPollForAnotherCategoryIsRefused(t *testing.T) {
	s := tell(t, twoKinds())
	for wanted, op := range map[string]*NextDue{
		"add it to worker_categories of pool p, which lists email, export": {Categories: []string{"email", "report"}},
		`category "email" is in lane main`:                                 {Categories: []string{"email"}, Lanes: []string{"low"}},
	} {
		op.Pool, op.MaxItems = "p", 1
		if err := s.do(op)[0].(*NextDueResult).Err; err == nil || err.Field != "categories" || !strings.Contains(err.Message, wanted) {
			t.Errorf("got %v, want %q", err, wanted)
		}
	}
}

func TestWorkerCategoriesFollowThePolicy(t *testing.T) {
	before := twoKinds()
	before.WorkerCategories = "export,"
	s := tell(t, before)
	s.scheduleKind("a", "report", 1)
	s.scheduleKind("a", "email", 2)
	s.put(twoKinds())
	want(t, "jobs from before the edit", keysIn(s.claimKind(1, "email")), "email0")
	moved := twoKinds()
	moved.Categories["email"] = "low"
	s.put(moved)
	want(t, "in another lane", keysIn(s.claimKind(9, "email")), "email1")
	want(t, "removal", s.policyError(AnyRevision, before), InUse)
	if text := s.CheckPolicy(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{before}}, ExpectedRevision: AnyRevision}).Err.Text(); !strings.HasSuffix(text, "--force") {
		t.Errorf("the error is %q, want it to end with --force", text)
	}
	s.putForced(before)
}

func TestNoLaneYieldsToAKindWithoutWorkers(t *testing.T) {
	p := twoKinds()
	p.Lanes[1].Yield = &YieldPolicy{Above: 2, Resume: 1, AboveAge: time.Second, ResumeAge: time.Millisecond}
	s := tell(t, p)
	s.scheduleKind("a", "email", 9)
	s.scheduleKind("a", "export", 1)
	s.release(s.claimKind(1, "email").Claims[0].Permit.Token)
	want(t, "while its worker polls", s.acquireOne("b").Shed.Reason, LaneYield)
	s.wait(2 * time.Minute)
	s.claimKind(1, "export")
	s.granted("b")
}

func TestEachKindLingersSeparately(t *testing.T) {
	p := twoKinds()
	p.Lanes[0].Batch = BatchPolicy{Size: 3, Shared: true, Linger: time.Second}
	s := tell(t, p)
	s.scheduleKind("a", "email", 9)
	s.wait(time.Minute)
	s.scheduleKind("b", "export", 2)
	exports := &NextDue{Pool: "p", MaxItems: 9, Batch: true, Categories: []string{"export"}}
	want(t, "beside another kind's backlog", keysIn(s.do(exports)[0].(*NextDueResult)), "")
	s.restoreFromSnapshot()
	wait, _ := s.PollDelay(s.t, s.w, exports)
	want(t, "poll delay", wait, time.Second)
	s.wait(wait)
	want(t, "afterwards", keysIn(s.do(exports)[0].(*NextDueResult)), "export0 export1")
}
