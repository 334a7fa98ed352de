package admission

// This file charges a tenant for its jobs, with their queues and routes. As in memory_row.go, decisions depend on these
// numbers.
//
// Levels without the packJobs rule have other charges (legacy_memory_job.go). Both sums are kept, so that an upgrade
// recounts nothing.
const (
	// recordBytes is a record without its key, with its slot and its items in two indexes.
	recordBytes = 37
	// firstFailureBytes and failureBytes are what attempts add to it, apart from their worker IDs.
	firstFailureBytes, failureBytes = 13, 9
	// leastHistoryBytes is charged from the start, for the attempts that a job keeps even when memory is short.
	leastHistoryBytes = firstFailureBytes + leastAttempts*failureBytes
	packedTermsBytes  = 32
	packedRecurBytes  = 24
	// kindBytes is a jobKind, with its count in pool.categoryUse.
	kindBytes = 192
	// codeBytes is a tenantCode.
	codeBytes = 128
	// unpackedBytes is a job that is not a record, without its texts.
	unpackedBytes = 160
	// headBytes is the unpacked copy of a queue's first job, with a short key, and headTermsBytes that of its extra fields.
	headBytes, headTermsBytes = 256, 160
	// tallyBytes is a group's item in dueIndex.groupTallies.
	tallyBytes = 128
	// deadQueueBytes includes the tally of its group.
	deadQueueBytes = 704
)

// chargeJobs adds bytes to the tenant's jobs, queues and routes, and legacy to their size without the packJobs rule.
func (t *tenant) chargeJobs(bytes, legacy int64) {
	t.holdings.jobs += bytes
	t.pool.holdings.jobs += bytes
	t.holdings.legacyJobs += legacy
	t.pool.holdings.legacyJobs += legacy
}

// packedTextBytes returns the size of texts in a record, with their part of its page's unused room.
func packedTextBytes(length int) int64 { return int64(length + length/8) }

func jobBytes(key string, t terms, recurs bool) int64 {
	bytes := recordBytes + packedTextBytes(len(key)+len(t.lock)+len(t.keys)+len(t.costs))
	if t != (terms{}) {
		bytes += packedTermsBytes
	}
	if t.ordered {
		bytes += orderBytes + textBytes(key, t.lock)
	}
	if recurs {
		bytes += packedRecurBytes
	}
	return bytes
}

func historyBytes(attempts []Attempt) int64 {
	texts, last := 0, Attempt{}
	for _, a := range attempts {
		if a.WorkerID != last.WorkerID {
			texts += len(a.WorkerID)
		}
		last = a
	}
	return max(firstFailureBytes+int64(len(attempts))*failureBytes+packedTextBytes(texts), leastHistoryBytes)
}

// bytesAt returns the size of a new job, which may need a new queue too.
func (spec *JobSpec) bytesAt(level FeatureLevel) int64 {
	if !level.has(packJobs) {
		return spec.legacyBytes()
	}
	return jobBytes(spec.Key, spec.terms(), spec.recurs()) + leastHistoryBytes
}

func (e *dueJob) bytesAt(level FeatureLevel) int64 {
	if !level.has(packJobs) {
		return e.legacyBytes()
	}
	return e.bytes()
}

func (e *dueJob) bytes() int64 {
	bytes := jobBytes(e.key, e.terms(), e.recur != nil) + historyBytes(e.history())
	if r := e.pendingRerun(); r != nil { // which is not packed
		bytes += rerunBytes + extraBytes + jobBytes(r.spec.Key, r.spec.terms(), false) + textBytes(r.spec.Tenant, r.spec.Category, r.spec.Route, r.spec.Group)
	}
	return bytes
}

func (e *dueJob) charge(n int64) {
	e.flow().tenant.chargeJobs(n*e.bytes(), n*e.legacyBytes())
	e.holdCodes(n)
}

// setExtra replaces the extra fields of a job that is in the index, if that may change its size. The row must be
// writable.
func (e *dueJob) setExtra(next *jobExtra) {
	e.charge(-1)
	e.extra = next
	e.charge(1)
}

func (t *tenant) chargeKind(category string, n int64) {
	t.chargeJobs(n*(kindBytes+textBytes(category)), 0)
}

func (q *queue) bytes() int64 {
	bytes := queueBytes + textBytes(string(q.keys.keys))
	if q.group != "" && q.keys != (queueKeys{}) {
		bytes += groupBytes
	}
	return bytes
}

func (q *queue) charge(n int64) {
	t, bytes := q.route.flow.tenant, n*q.packedBytes()
	t.chargeJobs(bytes, n*q.bytes())
	if q.keyed() {
		t.keyedQueueBytes += bytes
	}
}

// packedBytes returns the size of a queue of packed jobs.
func (q *queue) packedBytes() int64 {
	head := int64(headBytes)
	if q.group != "" {
		head += tallyBytes
	}
	if q.keyed() {
		head += headTermsBytes + textBytes(q.keys.lock, q.keys.lock, string(q.keys.keys))
	}
	return q.bytes() + head + textBytes(q.group)
}

// setFirst replaces the unpacked copy of the queue's first job, and charges for those of its texts that the queue's own
// size does not cover.
func (q *queue) setFirst(e *dueJob) {
	q.route.flow.tenant.chargeJobs(e.headTextBytes()-q.first.headTextBytes(), 0)
	q.first = e
}

// headTextBytes is 0 for nil.
func (e *dueJob) headTextBytes() int64 {
	if e == nil {
		return 0
	}
	bytes := max(unpackedBytes+textBytes(e.key)-headBytes, 0)
	if e.extra != nil {
		bytes += textBytes(string(e.extra.terms.keys), string(e.extra.terms.costs))
	}
	return bytes
}

func (r *route) charge(n int64) {
	r.flow.tenant.chargeJobs(n*(routeBytes+textBytes(r.name)), n*routeBytes)
}

// charge charges for n dead letters that have just joined the queue, or left it. Only the first and the last change its size.
func (q *deadQueue) charge(n int64) {
	var bytes int64
	if q.letters == max(n, 0) {
		bytes = n * (deadQueueBytes + textBytes(q.route.name, q.group))
	}
	q.route.flow.tenant.chargeJobs(bytes, n*lastQueueBytes)
}
