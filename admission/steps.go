package admission

// This file lists the work that is too large for one log entry, and so is done in bounded steps. Apply takes the steps,
// and Deadline asks for log entries until none is left. Work that waits for a timer is not listed; see runTimers.

// A task is one kind of stepped work.
type task struct {
	// pending reports whether work is left. Every log entry asks, so it must be cheap. The leader logs entries without
	// a pause while it is true, so it must be false if a step would achieve nothing.
	pending func(*State) bool
	// step does a bounded part of the work. It is called only while the work is pending.
	step func(*State)
}

// A stepStage is a point in Apply at which tasks take their step.
type stepStage uint8

const (
	beforeCommands stepStage = iota
	afterCommands
	afterScheduling
	endOfEntry
	stepStages
)

// newTasks lists all stepped work. Logs replay only if the rows keep their order.
func newTasks() [stepStages][]task {
	return [stepStages][]task{
		beforeCommands: {
			{(*State).endsDrain, (*State).finishDrains},
			{(*State).deletesTenants, (*State).stepDeletions},
			{(*State).deletesMoved, (*State).deleteMoved},
			{(*State).rollsOutEdits, (*State).rollOutEdits},
			inEachPool(
				poolTask{(*State).rollsOutPlans, (*State).stepPlans},
				poolTask{(*State).requeues, (*State).stepRequeue},
			),
			{(*State).groupsLag, (*State).stepGroups},
		},
		afterCommands: {
			{(*State).repairsDueTimes, (*State).stepRepair},
			inEachPool(poolTask{(*State).resumesOrders, (*State).stepResumes}),
		},
		afterScheduling: {
			inEachPool(
				poolTask{(*State).hasOverdue, (*State).deadLetterOverdue},
				poolTask{(*State).sweeps, (*State).sweepQueues},
				poolTask{(*State).hasOversized, (*State).deadLetterOversized},
			),
		},
		endOfEntry: {
			{(*State).hasExcessHistory, (*State).trimHistory},
		},
	}
}

// A poolTask is a task that each pool has for itself.
type poolTask struct {
	pending func(*State, *pool) bool
	step    func(*State, *pool)
}

// inEachPool returns a task that takes the steps pool by pool.
func inEachPool(rows ...poolTask) task {
	pending := func(s *State) bool {
		for _, p := range s.pools.list {
			for _, row := range rows {
				if row.pending(s, p) {
					return true
				}
			}
		}
		return false
	}
	step := func(s *State) {
		for _, p := range s.pools.list {
			for _, row := range rows {
				if row.pending(s, p) {
					row.step(s, p)
				}
			}
		}
	}
	return task{pending, step}
}

// takeSteps takes one step of each of the stage's pending tasks.
func (s *State) takeSteps(stage stepStage) {
	for _, row := range s.tasks[stage] {
		if row.pending(s) {
			row.step(s)
		}
	}
}

// stepsPending reports whether any task has work left.
func (s *State) stepsPending() bool {
	for _, rows := range s.tasks {
		for _, row := range rows {
			if row.pending(s) {
				return true
			}
		}
	}
	return false
}

func (s *State) rollsOutPlans(p *pool) bool { return p.rollout.running() }
func (s *State) stepPlans(p *pool)          { s.rollOut(p, rolloutBatch) }

func (s *State) requeues(p *pool) bool { return p.requeueFrom != 0 }
func (s *State) stepRequeue(p *pool)   { s.fair.requeueStep(p, p.requeueFrom) }

func (s *State) groupsLag() bool { return s.due.laggingGroups.Len() > 0 }
func (s *State) stepGroups()     { s.due.stepGroups(s.index) }

func (s *State) repairsDueTimes() bool { return s.jumps.deadline(s.t) <= s.t }
func (s *State) stepRepair()           { s.due.repairDueTimes(&s.jumps) }

func (s *State) sweeps(p *pool) bool { return p.sweep.Running || p.sweeping.Len() > 0 }

func (s *State) hasOverdue(p *pool) bool {
	first, ok := p.jobDeadlines.first()
	return ok && first.at.first <= s.w
}

func (s *State) hasOversized(p *pool) bool {
	first, ok := p.nextOversized()
	return ok && first.at <= s.w
}
