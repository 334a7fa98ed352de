package raftstore

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// A bucket's last token looks available to every request that arrives before its grant is applied.
// All of them would be logged, and all but one then shed. So while requests are being refused, the
// proposer rechecks each item just before logging it.

// scarceFor is how long after a refusal the proposer rechecks items. While everything is granted,
// rechecking is wasted work.
const scarceFor = time.Second

// winnow removes from a log entry's items those that would only be refused, and returns the rest.
// It does nothing unless there was a refusal or a dry run within scarceFor.
func (t *term) winnow(items []*item) []*item {
	at, w := t.now()
	if at >= admission.Instant(t.scarceUntil.Load()) {
		return items
	}
	return t.setAside(t.refuseLate(items, at, w))
}

// refuseLate responds to the items that the state refuses at the given time, and returns the others. The items
// were already picked for a log entry (see call.seal).
func (t *term) refuseLate(items []*item, at admission.Instant, w admission.Wall) []*item {
	request := func(i int) Request { return Request{Op: items[i].refusable, ExplainDenial: items[i].limitsOf.ifShed} }
	t.refuse(at, w, len(items), request, func(i int, a Answer) {
		it := items[i]
		items[i] = nil
		it.call.answers[it.place] = a
		it.call.unseal()
		it.call.finish()
	})
	return slices.DeleteFunc(items, func(it *item) bool { return it == nil })
}

// refusableLate returns op if refusing it needs no log entry, and nil otherwise. An Acquire that
// may wait or that reports a backlog may need one.
func refusableLate(op admission.Op) admission.Op {
	if a, ok := op.(*admission.Acquire); (ok && (a.MaxWait > 0 || a.Backlog > 0)) || !mayBeRefused(Request{Op: op}) {
		return nil
	}
	return op
}

// setAside predicts which Acquires the other items of a log entry will leave no capacity for. It
// moves those to t.aside, and returns the rest. When almost all requests are shed, this keeps over
// 90% of the remaining denials out of the log.
func (t *term) setAside(items []*item) []*item {
	ops, releases := make([]*admission.Acquire, len(items)), 0
	for i, it := range items {
		ops[i], _ = it.refusable.(*admission.Acquire)
		if it.brings == newRoom {
			releases++
		}
	}
	var surplus []bool
	at, _ := t.now()
	t.s.fsm.read(func(st *admission.State) { surplus = st.Surplus(at, ops, releases) })
	kept := items[:0]
	for i, it := range items {
		if surplus[i] {
			t.aside = append(t.aside, it)
		} else {
			kept = append(kept, it)
		}
	}
	return kept
}

// answerAside refuses the items that setAside kept out of log entry p, using the entry's timestamp, as if they had
// been in it. Items for which capacity remains are requeued and logged.
func (t *term) answerAside(p *proposal) {
	at, w := t.at(p.sealed)
	for _, it := range t.refuseLate(t.aside, at, w) {
		it.refusable = nil
		it.call.unseal()
		t.queue.putBack(it)
	}
	t.aside = nil
}
