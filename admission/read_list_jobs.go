package admission

import (
	"container/heap"
	"slices"

	"github.com/admitd/admit/admission/internal/slab"
)

// ListJobs returns up to limit queued and claimed jobs after the cursor, ordered by due time and then by arrival. It
// scans all jobs of the tenant, or of the pool if the filter names none. Use a JobListing for many pages.
func (im *Image) ListJobs(f ListFilter, afterDue Wall, afterSeq uint64, limit int) ([]ListedJob, *Error) {
	if limit <= 0 {
		return nil, nil
	}
	found, err := im.firstListed(&f, place{afterDue, afterSeq}, limit)
	if err != nil {
		return nil, err
	}
	rows := make([]ListedJob, len(found))
	for i := range found {
		rows[i] = im.listed(im.jobs.job(found[i].ref))
	}
	return rows, nil
}

// A JobListing returns the pages of ListJobs after a cursor, with one scan for many of them.
//
// No index orders a pool's jobs by due time, because it would cost every job memory, and every Schedule and restart
// time. A listing instead keeps the names of the next jobs, and looks each up again when its turn comes. So a page shows its
// jobs as they are now, and omits those that have ended. A job that has been put off is listed at its new position. A job
// that was added meanwhile is listed only if a later scan finds it.
//
// A JobListing is not safe for concurrent use.
type JobListing struct {
	filter  ListFilter
	after   place
	pending listingHeap[jobName]
	// end is the position up to which pending has every job. more means that the scan found others after it.
	end  place
	more bool
}

// A scan keeps leastListed names, or one for each listedDivisor jobs of the node. So a listing takes a small part of the
// jobs' memory, and needs at most listedDivisor scans.
const leastListed, listedDivisor = 10_000, 32

// NewJobListing scans for the jobs after the cursor.
func (im *Image) NewJobListing(f ListFilter, afterDue Wall, afterSeq uint64) (*JobListing, *Error) {
	l := &JobListing{filter: f, after: place{afterDue, afterSeq}}
	return l, l.scan(im, l.after)
}

func (l *JobListing) scan(im *Image, after place) *Error {
	limit := max(leastListed, im.jobs.Len()/listedDivisor)
	found, err := im.firstListed(&l.filter, after, limit)
	l.pending.items, l.more = make([]listingItem[jobName], len(found)), len(found) == limit
	var v jobView
	for i, at := range found { // in order, and so a heap
		im.jobs.view(at.ref, &v)
		l.pending.items[i], l.end = listingItem[jobName]{at.place, v.name()}, at.place
	}
	return err
}

// Next returns the next size jobs as they are in im. If more follow, it adds the first job of the next page.
func (l *JobListing) Next(im *Image, size int) ([]ListedJob, *Error) {
	if _, err := im.servedPool(l.filter.Pool); err != nil {
		return nil, err
	}
	var rows []ListedJob
	var near slab.Cursor
	var v jobView
	for l.pending.Len() > 0 || l.more {
		if l.pending.Len() == 0 {
			if err := l.scan(im, l.end); err != nil {
				return nil, err
			}
			continue
		}
		next := &l.pending.items[0]
		ref := im.jobs.seek(&near, next.ref)
		if ref != 0 {
			im.jobs.view(ref, &v)
		}
		switch {
		case ref == 0 || !l.filter.selects(&v, l.after) || (l.more && v.duePlace().compare(l.end) > 0):
			heap.Pop(&l.pending)
		case v.duePlace() != next.place:
			next.place = v.duePlace()
			heap.Fix(&l.pending, 0)
		case len(rows) == size:
			return append(rows, im.listed(v.job())), nil
		default:
			rows, l.after = append(rows, im.listed(v.job())), next.place
			heap.Pop(&l.pending)
		}
	}
	return rows, nil
}

// firstListed returns the first jobs after a position that match the filter, in order.
func (im *Image) firstListed(f *ListFilter, after place, limit int) ([]listingItem[slab.Ref], *Error) {
	if err := im.checkLane("lane", f.Pool, f.Lane); err != nil {
		return nil, err
	}
	p, err := im.servedPool(f.Pool)
	if err != nil {
		return nil, err
	}
	first := listingHeap[slab.Ref]{latestFirst: true}
	im.scanJobs(p, f.Tenant, f.KeyPrefix, jobName{}, func(v *jobView) bool {
		switch at := (listingItem[slab.Ref]{v.duePlace(), v.ref}); {
		case (first.Len() == limit && at.compare(first.items[0].place) > 0) || !f.selects(v, after):
		case first.Len() == limit:
			first.items[0] = at
			heap.Fix(&first, 0)
		default:
			if first.items = append(first.items, at); first.Len() == limit {
				heap.Init(&first)
			}
		}
		return true
	})
	slices.SortFunc(first.items, func(a, b listingItem[slab.Ref]) int { return a.compare(b.place) })
	return first.items, nil
}

// selects reports whether a job of the filter's pool and tenant matches the rest of it, and comes after a position.
func (f *ListFilter) selects(v *jobView, after place) bool {
	return ((v.state == jobQueued && !f.OnlyClaimed) || (v.state == jobClaimed && !f.OnlyQueued)) &&
		(v.queuedWith(flagTried) || (!f.Retrying && f.FailureCode == "")) &&
		v.keyMatches(f.KeyPrefix, f.ExactKey) &&
		(f.Lane == "" || v.lane().name == f.Lane) &&
		(f.Group == "" || v.queue.group == f.Group) &&
		(f.DueBefore == 0 || v.due < f.DueBefore) &&
		v.duePlace().compare(after) > 0 &&
		(f.FailureCode == "" || v.job().failedWith(f.FailureCode))
}

// listingItem is a job with its due time.
type listingItem[R any] struct {
	place
	ref R
}

// listingHeap is a heap whose first job is due first, or last with latestFirst.
type listingHeap[R any] struct {
	items       []listingItem[R]
	latestFirst bool
}

func (h *listingHeap[R]) Len() int { return len(h.items) }
func (h *listingHeap[R]) Less(i, j int) bool {
	return (h.items[i].compare(h.items[j].place) > 0) == h.latestFirst
}
func (h *listingHeap[R]) Swap(i, j int) { h.items[i], h.items[j] = h.items[j], h.items[i] }
func (h *listingHeap[R]) Push(x any)    { h.items = append(h.items, x.(listingItem[R])) }
func (h *listingHeap[R]) Pop() any {
	last := len(h.items) - 1
	item := h.items[last]
	h.items = slices.Delete(h.items, last, last+1)
	return item
}
