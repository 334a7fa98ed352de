package admission

import (
	"fmt"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file feeds and reads a pool's record of finished jobs.

// recordFinished records how a job ended. by is the permit that held it, or nil.
func (s *State) recordFinished(e *dueJob, outcome finished.Outcome, by *permitRow) {
	t := e.flow().tenant
	if !t.pool.finished.Enabled() {
		return
	}
	j := FinishedJob{
		Tenant: t.id, Key: e.key, Category: e.category, Outcome: outcome, Attempts: e.attempts, DueAt: e.firstDue(), FinishedAt: s.w, At: s.t,
	}
	if by != nil {
		j.WorkerID, j.StartedAt = by.worker, s.w.Add(by.granted.Sub(s.t))
	}
	detailed := s.featureLevel.has(recordDelays)
	if detailed {
		j.Lane, j.Throttles = e.flow().lane.name, e.totalThrottles()
	}
	if outcome == finished.Dead || (detailed && len(e.history()) > 0) {
		j.FailureCode = e.lastAttempt().failureCode()
	}
	if h := e.history(); detailed && outcome == finished.Dead && len(h) > 1 {
		if why := e.lastAttempt().Outcome; why == OutcomeDeadlineExceeded || why == OutcomeNeverGrantable {
			j.EarlierCode = h[len(h)-2].failureCode()
		}
	}
	t.pool.finished.Add(j)
}

// failureCode returns the attempt's failure code. If it has none because the engine ended it, the code is derived from
// the outcome.
func (a *Attempt) failureCode() string {
	switch {
	case a.FailureCode != "":
	case a.Outcome == OutcomeExpired:
		return ReservedFailurePrefix + "expired"
	case a.Outcome == OutcomeDeadlineExceeded:
		return ReservedFailurePrefix + "deadline_exceeded"
	case a.Outcome == OutcomeNeverGrantable:
		return ReservedFailurePrefix + "never_grantable"
	}
	return a.FailureCode
}

// recordCancelled records a job that is about to be cancelled. It skips a dead letter, which was recorded when it died.
func (s *State) recordCancelled(e *dueJob) {
	switch e.state {
	case jobQueued:
		s.recordFinished(e, finished.Cancelled, nil)
	case jobClaimed:
		holder := e.claim
		if part, ok := s.permits.parts.Get(partItem{permitKey: holder}); ok {
			holder = part.row.permit
		}
		s.recordFinished(e, finished.Cancelled, s.permits.get(holder))
	}
}

// jobGone returns the jobNotFound error. If the job is among the finished jobs, it adds how the job ended. Otherwise it says
// how far back those go, but only in the message, because the digest of a result covers Meta.
func (s *State) jobGone(w Wall, pool, tenant, key string) *Error {
	err := jobNotFound(pool, tenant, key)
	if page, _ := s.ListFinished(s.t, pool, FinishedFilter{Tenant: tenant, Key: key}, 1); len(page.Jobs) > 0 {
		outcome := page.Jobs[0].Outcome.String()
		err.Message = "the job has ended as " + outcome + "; see admitctl jobs finished"
		err.Meta = append(err.Meta, "outcome", outcome)
	} else {
		err.Message += "; " + page.reach(w)
	}
	return err
}

// reach says how far back the tenant's records go from w. They may go further, because w can be the time of the last entry.
func (page *FinishedPage) reach(w Wall) string {
	switch {
	case !page.Recorded:
		return "the pool keeps no record of finished jobs"
	case len(page.Horizons) == 0:
		return "the tenant has no record of any finished job, so this one may have ended and been forgotten"
	}
	var lanes []string
	for _, h := range page.Horizons {
		text := fmt.Sprint(max(w.Sub(h.Since), 0) / time.Second * time.Second)
		if h.Lane != "" {
			text += " in lane " + h.Lane
		}
		lanes = append(lanes, text)
	}
	return "the tenant's records of finished jobs go back at least " + strings.Join(lanes, " and ") + ", so it may have ended earlier or in another lane"
}

// laneRank returns the rank of the lane with that name. A lane that the policy no longer has ranks last.
func (p *pool) laneRank(name string) int {
	if l := p.lane(name); l != nil {
		return l.rank
	}
	return MaxLanes
}

// FinishedPage is the result of ListFinished.
type FinishedPage struct {
	Jobs []*FinishedJob
	// Resume is the FinishedFilter.Before that continues a search by key prefix, or 0 if no scan was cut short.
	Resume uint64
	// Recorded means that the pool keeps finished jobs.
	Recorded bool
	// JobURL is the pool's template, or empty.
	JobURL string
	// Horizons is set if the filter names a tenant and a key, and there is no such record.
	Horizons []FinishedHorizon
}

// ListFinished returns up to limit finished jobs, newest first.
func (s *State) ListFinished(at Instant, pool string, f FinishedFilter, limit int) (FinishedPage, *Error) {
	p := s.pools.byName(pool)
	if p == nil {
		return FinishedPage{}, s.moves.notServed(pool)
	}
	page := FinishedPage{Recorded: p.finished.Enabled(), JobURL: s.effectivePolicy(p).JobURL}
	if page.Recorded {
		page.Jobs, page.Resume = p.finished.List(f, limit, max(at, s.t))
		if len(page.Jobs) == 0 && f.Tenant != "" && f.Key != "" {
			page.Horizons = p.finished.Horizons(f.Tenant, max(at, s.t))
		}
	}
	return page, nil
}

// FillJobURL replaces the placeholders of a job_url with values that the caller has escaped.
func FillJobURL(template, pool, tenant, key string) string {
	return policy.FillJobURL(template, pool, tenant, key)
}
