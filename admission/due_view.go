package admission

import "github.com/admitd/admit/admission/internal/slab"

// jobView has the fields of a stored job by which scans select it. Reading them allocates nothing, unlike unpacking the job.
// A view is valid until the store changes.
type jobView struct {
	store *jobStore
	ref   slab.Ref
	recordName
	jobKind
	queue *queue
	state jobState
	at    place
	due   Wall
	// row is nil for a packed job, which has the other fields instead.
	row      *dueJob
	settings uint32
	numbers  jobNumbers
	rest     slab.Reader
}

// view overwrites v with a job's view.
func (s *jobStore) view(ref slab.Ref, v *jobView) {
	r := slab.Reader(s.records.At(ref))
	v.store, v.ref, v.recordName = s, ref, readName(&r)
	v.jobKind = *s.kinds.At(v.kind)
	handle := uint32(r.Uvarint())
	if handle == 0 {
		e := *s.rows.At(uint32(r.Uvarint()))
		v.row, v.queue, v.state, v.at, v.due = e, e.queue, e.state, e.place(), e.due
		return
	}
	v.row, v.queue, v.state, v.at, v.settings, v.numbers = nil, *s.queues.At(handle), jobQueued, readPlace(&r), uint32(r.Uvarint()), jobNumbers{}
	r.Sparse(v.numbers[:])
	v.due, v.rest = v.at.first+Wall(v.numbers[numDue]), r
	if flagDead.in(v.numbers[numFlags]) {
		v.state = jobDead
	}
}

// job returns the job's row, or a copy of its record.
func (v *jobView) job() *dueJob {
	if v.row != nil {
		return v.row
	}
	return v.jobIn(new(dueJob))
}

// jobIn is job with room for the copy.
func (v *jobView) jobIn(room *dueJob) *dueJob {
	if v.row != nil {
		return v.row
	}
	v.unpack(room, string(v.key))
	return room
}

func (v *jobView) name() jobName   { return jobName{v.tenant.num, string(v.key), v.occurrence} }
func (v *jobView) duePlace() place { return place{v.due, v.at.seq} }
func (v *jobView) lane() *lane     { return v.queue.route.flow.lane }

func (v *jobView) waitsAt(w Wall) bool { return v.state == jobQueued && v.due > w }

func (v *jobView) keyIs(key string) bool     { return string(v.key) == key }
func (v *jobView) keyBefore(key string) bool { return string(v.key) < key }
func (v *jobView) keyBegins(prefix string) bool {
	return len(v.key) >= len(prefix) && string(v.key[:len(prefix)]) == prefix
}

func (v *jobView) keyMatches(prefix string, exact bool) bool {
	return v.keyBegins(prefix) && (!exact || len(v.key) == len(prefix))
}

// queuedWith reports whether the job is in a queue, and has a flag.
func (v *jobView) queuedWith(flag recordFlag) bool {
	return v.row == nil && v.state == jobQueued && flag.in(v.numbers[numFlags])
}

// pendingRerun is dueJob.pendingRerun. A packed job has none.
func (v *jobView) pendingRerun() *rerun {
	if v.row == nil {
		return nil
	}
	return v.row.pendingRerun()
}

// deadSince returns when a dead letter died. Each log entry asks for the oldest one's.
func (s *jobStore) deadSince(ref slab.Ref) Instant {
	var v jobView
	s.view(ref, &v)
	return Instant(v.numbers[numDeadSince])
}
