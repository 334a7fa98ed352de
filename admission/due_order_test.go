package admission

import "testing"

func TestARerunKeepsThePlaceOfAJobThatDidNotSucceed(t *testing.T) {
	for outcome, order := range map[Outcome][2]string{
		OutcomeDone: {"second", "first"}, OutcomeFailed: {"first", "second"}, OutcomeNotStarted: {"first", "second"},
	} {
		s, first := tell(t, PoolPolicy{LockMaxActive: 2}), ordered("first")
		s.plan(first, ordered("second"))
		running := s.claims("first")
		first.Rerun, first.Route = true, "other"
		s.plan(first)
		s.release(running[0].Permit.Token, with(outcome))
		s.State = restored(t, s.State)
		s.release(s.claims(order[0])[0].Permit.Token)
		s.claims(order[1])
	}
}

func TestARerunDoesNotOvertakeAShedJob(t *testing.T) {
	s, again := tell(t, PoolPolicy{Limits: LimitsPolicy{EntriesPerTenant: 1}}), ordered("running")
	s.plan(again)
	s.claims("running")
	again.Rerun = true
	got := s.plan(ordered("shed"), ordered("running"), again)
	want(t, "statuses", [3]ScheduleStatus{got[0].Status, got[1].Status, got[2].Status}, [3]ScheduleStatus{ScheduleShed, ScheduleUnchanged, ScheduleShed})
}
