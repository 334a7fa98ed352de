package oracle

import (
	"slices"
	"strconv"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const retriesRule = "a retry finds its grant"

// retriesFindTheirGrants: once a request is granted, a retry is told so. A refusal is
// excused if an older state decided it, or if the retry may have overtaken the granted try.
func (t *trial) retriesFindTheirGrants() {
	grantedAt := map[string]uint64{}
	for p, d := range t.decisions {
		grantedAt[effect(d.op, d.result)] = p.index
	}
	for p, end := range t.ends {
		grantedAt[effect(t.waited[end.Waiter], end.Result)] = p.index
	}
	delete(grantedAt, "")
	for _, c := range t.calls {
		index, wasGranted := grantedAt[missedEffect(c)]
		if wasGranted && c.decidedSince(index) && t.committedBefore(index, c) {
			t.object(retriesRule, "%v was granted at %d, and then told %v", c, index, c.Response)
		}
	}
}

// missedEffect names the effect that a call asked for, if it was refused.
func missedEffect(c Call) string {
	if granted(c) {
		return ""
	}
	switch r := c.Request.(type) {
	case *admitv1.AcquireRequest:
		return grantEffect(r.GetPool(), r.GetTenant(), r.GetRequestId())
	case *admitv1.NextDueRequest:
		if !c.Response.(*admitv1.NextDueResponse).GetReplayed() {
			return claimEffect(r.GetPool(), r.GetRequestId())
		}
	}
	return ""
}

func grantEffect(pool, tenant, requestID string) string {
	return "granted request " + strconv.Quote(pool+" "+tenant+" "+requestID)
}

func claimEffect(pool, requestID string) string {
	return "claimed for request " + strconv.Quote(pool+" "+requestID)
}

// decidedSince says whether the state that answered the call had an entry applied.
func (c Call) decidedSince(index uint64) bool {
	return slices.ContainsFunc(c.places(), func(p decidedAt) bool { return p.index >= index })
}

// committedBefore says whether some answer shows that an entry was applied before a call was sent.
func (t *trial) committedBefore(index uint64, c Call) bool {
	return slices.ContainsFunc(t.calls, func(earlier Call) bool { return earlier.Got < c.Sent && earlier.decidedSince(index) })
}
