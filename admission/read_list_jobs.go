package admission

import (
	"container/heap"
	"slices"
)

// ListJobs returns up to limit queued and claimed jobs after the cursor, ordered by due time and then by arrival. It
// scans all jobs of the tenant, or of the pool if the filter names none. Use a JobListing for many pages.
func (im *Image) ListJobs(f ListFilter, afterDue Wall, afterSeq uint64, limit int) ([]ListedJob, *Error) {
	if limit <= 0 {
		return nil, nil
	}
	page := &jobHeap{latestFirst: true}
	err := im.scanListed(&f, place{afterDue, afterSeq}, func(e *dueJob) {
		switch {
		case page.Len() < limit:
			heap.Push(page, e)
		case e.duePlace().compare(page.jobs[0].duePlace()) < 0:
			page.jobs[0] = e
			heap.Fix(page, 0)
		}
	})
	if err != nil {
		return nil, err
	}
	rows := make([]ListedJob, page.Len())
	for i := range slices.Backward(rows) {
		rows[i] = im.listed(heap.Pop(page).(*dueJob))
	}
	return rows, nil
}

// A JobListing returns the pages of ListJobs after a cursor, with one scan for all of them.
//
// No index orders a pool's jobs by due time, because it would cost every job memory, and every Schedule and restart
// time. A listing instead keeps a pointer to each job that its scan found, and looks the job up again when its turn
// comes. So a page shows its jobs as they are now, and omits those that have ended. A job that has been put off is
// listed at its new position. Jobs that were added after the scan are not listed.
//
// A JobListing is not safe for concurrent use.
type JobListing struct {
	filter  ListFilter
	after   place
	pending jobHeap
}

// NewJobListing scans for the jobs after the cursor.
func (im *Image) NewJobListing(f ListFilter, afterDue Wall, afterSeq uint64) (*JobListing, *Error) {
	l := &JobListing{filter: f, after: place{afterDue, afterSeq}}
	err := im.scanListed(&f, l.after, func(e *dueJob) { l.pending.jobs = append(l.pending.jobs, e) })
	heap.Init(&l.pending)
	return l, err
}

// Next returns the next size jobs as they are in im. If more follow, it adds the first job of the next page.
func (l *JobListing) Next(im *Image, size int) ([]ListedJob, *Error) {
	if _, err := im.servedPool(l.filter.Pool); err != nil {
		return nil, err
	}
	var rows []ListedJob
	for l.pending.Len() > 0 {
		scanned := l.pending.jobs[0]
		current, ok := im.jobs.Get(scanned.item())
		switch e := current.row; {
		case !ok || !l.filter.selects(e, l.after):
			heap.Pop(&l.pending)
		case e.duePlace() != scanned.duePlace():
			l.pending.jobs[0] = e
			heap.Fix(&l.pending, 0)
		case len(rows) == size:
			return append(rows, im.listed(e)), nil
		default:
			rows, l.after = append(rows, im.listed(e)), e.duePlace()
			heap.Pop(&l.pending)
		}
	}
	return rows, nil
}

// scanListed visits the jobs after a position that match the filter, in key order.
func (im *Image) scanListed(f *ListFilter, after place, visit func(*dueJob)) *Error {
	if err := im.checkLane("lane", f.Pool, f.Lane); err != nil {
		return err
	}
	p, err := im.servedPool(f.Pool)
	if err != nil {
		return err
	}
	im.scanJobs(p, f.Tenant, f.KeyPrefix, jobItem{}, func(e *dueJob) bool {
		if f.selects(e, after) {
			visit(e)
		}
		return true
	})
	return nil
}

// selects reports whether a job of the filter's pool and tenant matches the rest of it, and comes after a position.
func (f *ListFilter) selects(e *dueJob, after place) bool {
	return ((e.state == jobQueued && !f.OnlyClaimed) || (e.state == jobClaimed && !f.OnlyQueued)) &&
		(!f.Retrying || (e.state == jobQueued && e.tried())) &&
		(f.FailureCode == "" || e.retriesWith(f.FailureCode)) &&
		e.keyMatches(f.KeyPrefix, f.ExactKey) &&
		(f.Lane == "" || e.flow().lane.name == f.Lane) &&
		(f.Group == "" || e.queue.group == f.Group) &&
		(f.DueBefore == 0 || e.due < f.DueBefore) &&
		e.duePlace().compare(after) > 0
}

// jobHeap is a heap whose first job is due first, or last with latestFirst.
type jobHeap struct {
	jobs        []*dueJob
	latestFirst bool
}

func (h *jobHeap) Len() int { return len(h.jobs) }
func (h *jobHeap) Less(i, j int) bool {
	return (h.jobs[i].duePlace().compare(h.jobs[j].duePlace()) > 0) == h.latestFirst
}
func (h *jobHeap) Swap(i, j int) { h.jobs[i], h.jobs[j] = h.jobs[j], h.jobs[i] }
func (h *jobHeap) Push(x any)    { h.jobs = append(h.jobs, x.(*dueJob)) }
func (h *jobHeap) Pop() any {
	last := len(h.jobs) - 1
	e := h.jobs[last]
	h.jobs = slices.Delete(h.jobs, last, last+1)
	return e
}
