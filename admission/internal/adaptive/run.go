package adaptive

import (
	"cmp"
	"slices"
)

// Run is a tenant's signals since its last success. A tenant whose calls all fail must not lower the others' limit.
type Run struct {
	Tenant  string
	Signals int64
	// Since is State.Successes at the first.
	Since int64
}

const (
	// MaxRuns bounds State.Runs. A new run replaces the shortest, and of those the one that was extended longest ago.
	MaxRuns = 64
	// A run is ignored from its signal number longRun on, once othersSucceed calls have succeeded since its first.
	longRun, othersSucceed = 3, 2
)

// extendRun counts a signal of the tenant, and reports whether the fault is the tenant's own.
func (s *State) extendRun(tenant string) (own bool) {
	run, found := s.takeRun(tenant)
	if !found {
		run = Run{Tenant: tenant, Since: s.Successes}
	}
	if len(s.Runs) == MaxRuns {
		s.takeRun(slices.MinFunc(s.Runs, func(a, b Run) int { return cmp.Compare(a.Signals, b.Signals) }).Tenant)
	}
	run.Signals = min(run.Signals+1, longRun)
	s.Runs = append(slices.Clip(s.Runs), run)
	return run.Signals == longRun && s.Successes-run.Since >= othersSucceed
}

func (s *State) endRun(tenant string) {
	s.Successes++
	s.takeRun(tenant)
}

func (s *State) takeRun(tenant string) (run Run, found bool) {
	i := slices.IndexFunc(s.Runs, func(r Run) bool { return r.Tenant == tenant })
	if i >= 0 {
		run, s.Runs = s.Runs[i], slices.Concat(s.Runs[:i], s.Runs[i+1:])
	}
	return run, i >= 0
}
