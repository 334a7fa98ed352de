package reference

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// translated is an entry with the places among the dead as naive gave them out.
func (a *agreement) translated(e admission.Entry) admission.Entry {
	ops := slices.Clone(e.Ops)
	for i, op := range ops {
		switch op := op.(type) {
		case *admission.Redrive:
			twin := *op
			twin.From = a.cursors[op.From]
			ops[i] = &twin
		case *admission.PurgeDead:
			twin := *op
			twin.From = a.cursors[op.From]
			ops[i] = &twin
		}
	}
	e.Ops = ops
	return e
}

// goOn notes what a place among the dead is to both.
func (a *agreement) goOn(want, got admission.Result) {
	to, ok := got.(*admission.DeadResult)
	if !ok {
		return
	}
	from, none := want.(*admission.DeadResult).Next, admission.DeadCursor{}
	a.same("there are more", from != none, to.Next != none)
	if a.cursors == nil {
		a.cursors = make(map[admission.DeadCursor]admission.DeadCursor)
	}
	if to.Next != none {
		a.cursors[to.Next] = from
	}
}
