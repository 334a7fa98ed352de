package reference

import "github.com/admitd/admit/admission"

// fruitlessLimit is how many log entries in a row the core may ask for at one instant without deciding
// anything. Each can renew a lease, end a yield or park work.
const fruitlessLimit = 4

// comesToRest checks on a copy of the core that neither Deadline nor, for the polls of a log entry, PollDelay
// asks for log entries without end.
func (a *agreement) comesToRest(e admission.Entry) {
	at, w := a.core.Now()
	a.rests("Deadline", e, nil, func(core *admission.State) bool {
		deadline, ok := core.Deadline()
		return ok && deadline <= at
	})
	for _, op := range e.Ops {
		if op, ok := op.(*admission.NextDue); ok {
			again := *op
			again.RequestID = ""
			a.rests("PollDelay", e, []admission.Op{&again}, func(core *admission.State) bool {
				wait, ok := core.PollDelay(at, w, &again)
				return ok && wait == 0 && core.Idle(&again).Err == nil
			})
		}
	}
}

// rests logs ops at the instant of e for as long as the core asks for that and decides nothing.
func (a *agreement) rests(what string, e admission.Entry, ops []admission.Op, asks func(*admission.State) bool) {
	if !asks(a.core) {
		return
	}
	core := a.restored()
	for range fruitlessLimit {
		e.Index, e.Ops = e.Index+1, ops
		results := core.Apply(e)
		if len(ops) > 0 && len(results[0].(*admission.NextDueResult).Claims) > 0 || len(core.Ended()) > 0 || !asks(core) {
			return
		}
	}
	a.t.Fatalf("%s asks for log entries that decide nothing", what)
}
