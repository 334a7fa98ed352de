package simulate

import (
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
)

// sidecar is a simulated sidecar. It grants rate_only requests from leased tokens, and
// forwards a request to the cluster if it has too few.
type sidecar struct {
	fleet *fleet
	name  string
	// leases has the sidecar's token lease for each source that it has served.
	leases map[*source]*tokenLease
}

// tokenLease is a sidecar's token lease for one source. token is the lease's permit token,
// tokens is how many bucket tokens were leased, and left is how many are unspent.
type tokenLease struct {
	sidecar *sidecar
	source  *source
	token   admission.Token
	tokens  int64
	left    int64
	expires admission.Instant
	// idle is how long the lease may go unused before it is released. usedAt is when it
	// was last used.
	idle   time.Duration
	usedAt admission.Instant
	// askAt is the earliest time to request another lease after a shed.
	askAt admission.Instant
}

func (f *fleet) addSidecars() {
	for i := range f.workers.Count {
		f.sidecars = append(f.sidecars, &sidecar{fleet: f, name: fmt.Sprint(f.workers.Name, "-", i+1), leases: map[*source]*tokenLease{}})
	}
}

// serve has the next sidecar answer a job's request.
func (f *fleet) serve(j *job) {
	s := f.sidecars[f.turn%len(f.sidecars)]
	f.turn++
	w := s.leases[j.source]
	if w == nil {
		w = &tokenLease{sidecar: s, source: j.source}
		s.leases[j.source] = w
	}
	if s := j.source.stream; s.Costs != "" || j.keys != "" || s.ReportLimits { // a sidecar always forwards these
		f.forwardToCluster(j)
		return
	}
	cost := j.source.stream.Cost
	if w.left < cost && f.workers.Tokens > 0 && f.run.now >= w.askAt {
		w.releaseLease()
		w.lease(max(f.workers.Tokens, cost))
	}
	if w.left < cost {
		f.forwardToCluster(j)
		return
	}
	w.left -= cost
	w.usedAt = f.run.now
	f.run.admitted(j, false)
	if w.left == 0 {
		w.releaseLease() // spent tokens start to refill only after the release
	}
}

// rateOnlyTime is the slot time that fairness charges for a rate-only grant, which
// takes no slot.
const rateOnlyTime = time.Millisecond

// forwardToCluster forwards the job to the cluster as a rate-only Acquire.
func (f *fleet) forwardToCluster(j *job) {
	s, op := j.source, j.acquire()
	op.RateOnly, op.Nonce = true, f.run.nextNonce()
	f.run.apply(call{then: func(res admission.Result) {
		d := &res.(*admission.AcquireResult).Decision
		switch err := res.(*admission.AcquireResult).Err; {
		case err != nil:
			f.run.fail(s.stream, err)
		case d.Shed != nil:
			j.countShed(d.Shed.Reason, d.Shed.Blocking)
			j.giveUp()
		case d.WouldShed != nil:
			f.run.admitted(j, true)
		default:
			g := &grant{job: j, rateOnly: true, amount: s.lane.ledger.amount(s.stream, rateOnlyTime)}
			f.run.checkOrder(g)
			f.run.weigh(g)
			f.run.admitted(j, false)
			s.want.tenant.settle() // it took from its tenant's buckets
		}
	}, op: op})
}

// lease requests a new token lease.
func (w *tokenLease) lease(tokens int64) {
	f, s := w.sidecar.fleet, w.source
	node := admission.Node{ID: w.sidecar.name, Owned: 1, Total: 1}
	f.run.apply(call{then: func(res admission.Result) { w.leased(res.(*admission.LeaseShareResult)) }, op: &admission.LeaseShare{
		Pool: f.workers.Pool, Tenant: s.want.tenant.id, Category: s.stream.Category, Tokens: tokens, Node: node, Nonce: f.run.nextNonce(),
	}})
}

// leased stores a granted token lease, and schedules its release for just before it
// expires. After a shed, it sets askAt.
func (w *tokenLease) leased(res *admission.LeaseShareResult) {
	r := w.sidecar.fleet.run
	switch {
	case res.Err != nil:
		r.fail(w.source.stream, res.Err)
		return
	case res.Shed != nil:
		w.askAt = r.now.Add(max(res.Shed.RetryAfter, res.Shed.PollAfter, time.Millisecond))
		return
	}
	w.token, w.tokens, w.left = res.Permit.Token, res.Tokens, res.Tokens
	w.idle, w.usedAt, w.expires = res.IdleReturn, r.now, r.now.Add(res.Permit.ExpiresIn)
	token := w.token
	r.events.Add(w.expires.Add(-time.Millisecond), func() {
		if w.token == token {
			w.releaseLease()
		}
	})
	w.watch(token)
}

// watch releases the token lease once it has been unused for w.idle.
func (w *tokenLease) watch(token admission.Token) {
	r := w.sidecar.fleet.run
	r.events.Add(w.usedAt.Add(w.idle), func() {
		switch {
		case w.token != token:
		case r.now.Sub(w.usedAt) >= w.idle:
			w.releaseLease()
		default:
			w.watch(token)
		}
	})
}

// releaseLease releases the token lease, if there is one, and reports the spent tokens as
// its actual cost.
func (w *tokenLease) releaseLease() {
	if w.token == (admission.Token{}) {
		return
	}
	op := &admission.Release{Token: w.token, Outcome: admission.OutcomeDone, ActualCost: w.tokens - w.left, RetryAfter: admission.Absent}
	w.token, w.left = admission.Token{}, 0
	w.sidecar.fleet.run.apply(call{op: op, then: func(admission.Result) {}})
}

// vanish crashes the sidecar, which loses its token leases without releasing them. It
// restarts at once with none.
func (s *sidecar) vanish() {
	for _, src := range s.fleet.run.sources {
		w := s.leases[src]
		if w == nil || w.token == (admission.Token{}) {
			continue
		}
		s.fleet.run.counts.lost++
		src.lost++
		w.token, w.left = admission.Token{}, 0
	}
}

// admitted records a grant without a permit, which completes the job at once.
func (r *run) admitted(j *job, shadow bool) {
	r.granted(j)
	j.source.lane.ledger.charge(j.usage(), shadow)
	j.end(admission.OutcomeDone)
}
