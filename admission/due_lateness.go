package admission

import "time"

// This file reports how late jobs start and finish, for metrics. Like those of permit_end.go, the reports are not
// results: they are not stored, nor part of the digest that replicas compare.

// JobStage is a point in a job's run at which its lateness is measured.
type JobStage uint8

// The stages. Each occurrence of a recurring job is a run of its own.
const (
	StageFirstClaim JobStage = iota
	StageDone
	JobStages
)

// Lateness is the time from when a job's run was first due until it reached a stage.
type Lateness struct {
	Pool, Lane string
	Stage      JobStage
	Late       time.Duration
}

// Lateness returns the first claims and the DONE releases of the last log entry. The next Apply overwrites the slice.
func (s *State) Lateness() []Lateness { return s.lateness }

func (s *State) reportLateness(e *dueJob, stage JobStage) {
	l := e.flow().lane
	s.lateness = append(s.lateness, Lateness{Pool: l.pool.name, Lane: l.name, Stage: stage, Late: max(s.w.Sub(e.firstDue()), 0)})
}

// onFirstClaim reports whether a claimed job's run has had no earlier claim. The attempt number is not enough: a 429, a
// snooze and NOT_STARTED refund their attempt, and a redrive restarts the count. A claim that was undone before it reached a
// worker (see unclaim) leaves no trace, so the next one counts as the first again.
func (e *dueJob) onFirstClaim() bool {
	if e.attempts != 1 || e.unstarted > 0 || e.throttles > 0 || e.throttled > 0 || e.throttledEarlier > 0 {
		return false
	}
	if e.named() != 0 { // a new run after a DONE may keep the redriven mark of the last one
		return e.named() == namedByDone
	}
	return e.extra == nil || !e.extra.redriven
}
