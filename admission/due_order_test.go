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
