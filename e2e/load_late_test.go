package e2e

import (
	"sync"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// lateTries has the requests that got nothing after a try without an answer. A refusal is not remembered,
// so that try can still be granted if it arrives late, as from a node that was cut off. Nobody hears of
// the permit, and it lasts until its TTL. Sending the request again finds it by its ID.
// The oracle objects if a refusal came after the grant instead.
type lateTries struct {
	mu      sync.Mutex
	resends []func()
}

// note keeps the resend of a request that got nothing, if one of its tries may still be on its way.
func (l *lateTries) note(t tries, resend func()) {
	if t.unknown == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resends = append(l.resends, resend)
}

// collect releases what the late tries were granted. The clients must have stopped.
func (l *lateTries) collect() {
	for _, resend := range l.resends {
		resend()
	}
}

func (a *actor) collectPermit(req *admitv1.AcquireRequest, first tries) {
	resp, t, _ := answer(a, (*client.Client).Admission, admitv1.AdmissionServiceClient.Acquire, req)
	if p := resp.GetDecision().GetPermit(); p != nil {
		a.answered(req.GetRequestId(), t.after(first), false, grantOf(p, nil))
		a.release(p.GetToken(), admitv1.Outcome_OUTCOME_DONE)
	}
}

func (a *actor) collectClaims(req *admitv1.NextDueRequest, first tries) {
	resp, t, _ := answer(a, (*client.Client).Admission, admitv1.AdmissionServiceClient.NextDue, req)
	if len(resp.GetClaims()) > 0 {
		a.answered(req.GetRequestId(), t.after(first), true, grantsOf(resp)...)
	}
	for _, c := range resp.GetClaims() {
		a.release(c.GetPermit().GetToken(), admitv1.Outcome_OUTCOME_DONE)
	}
}

// after counts the earlier tries of the same request in.
func (t tries) after(first tries) tries {
	t.sent, t.unknown = first.sent, t.unknown+first.unknown
	return t
}
