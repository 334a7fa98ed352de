package simulate

import linked "container/list"

// lock is one of a tenant's lock keys, while it has unfinished jobs.
type lock struct {
	key string
	// held counts its permits.
	held int64
	// jobs are in the order of their arrival, and sources counts them by source.
	jobs    linked.List
	sources map[*source]int
}

// joinLock adds a new job to its lock, if it has a lock key.
func (j *job) joinLock(key string) {
	if key == "" {
		return
	}
	t := j.source.want.tenant
	if t.locks == nil {
		t.locks = map[string]*lock{}
	}
	if t.locks[key] == nil {
		t.locks[key] = &lock{key: key, sources: map[*source]int{}}
	}
	j.lock = t.locks[key]
	j.inLock = j.lock.jobs.PushBack(j)
	j.lock.sources[j.source]++
}

func (j *job) leaveLock() {
	k := j.lock
	if k == nil {
		return
	}
	k.sources[j.source]--
	k.jobs.Remove(j.inLock)
	if k.jobs.Len() == 0 {
		delete(j.source.want.tenant.locks, k.key)
	}
}

func (j *job) lockKey() string {
	if j.lock == nil {
		return ""
	}
	return j.lock.key
}

// holdLock adds n to the permit count of the job's lock, if it has one: 1 for a grant, -1 when the permit ends.
func (j *job) holdLock(n int64) {
	if j.lock != nil {
		j.lock.held += n
	}
}

// mayWaitForLock reports whether the job's lock is in use, or may be kept for an earlier job or another stream's.
func (j *job) mayWaitForLock() bool {
	k := j.lock
	return k != nil && (k.held > 0 || k.jobs.Front() != j.inLock || k.sources[j.source] < k.jobs.Len() || j.stoppedByDeadLetter())
}

// stoppedByDeadLetter asks the engine, because a dead letter has left lock.jobs.
func (j *job) stoppedByDeadLetter() bool {
	l := j.source.lane.ledger
	row, _ := l.run.state.GetJob(l.name, j.source.want.tenant.id, j.key)
	return row.StoppedBy != ""
}
