package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *dueWorkService) ListEntries(ctx context.Context, in *admitv1.ListEntriesRequest) (*admitv1.ListEntriesResponse, error) {
	l, err := convert.ReadListEntries(in)
	if err != nil {
		return nil, err
	}
	image, old, done, err := s.image(ctx, in.GetStale(), in.GetTenant())
	if err != nil {
		return nil, err
	}
	defer done()
	rows, failed := s.listings.page(ctx, image, l)
	if failed != nil {
		return nil, failed
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	header := image.Header()
	if l.After.Began == 0 {
		l.After.Began = header.Index
	}
	out := convert.WriteEntries(header.Index, l, rows)
	out.Age = old
	return out, nil
}

const (
	// maxJobListings limits the listings that a node keeps. Each has the names of up to a 32nd of its jobs.
	maxJobListings = 8
	// jobListingIdle is how long a listing waits for the request for its next page.
	jobListingIdle = 15 * time.Second
)

// jobListings keeps the listings in progress, so that a page need not scan the pool again. It is only a cache: a page
// token works on any node at any time, at the cost of one scan.
type jobListings struct {
	mu   sync.Mutex
	kept []*keptListing // oldest first
}

type keptListing struct {
	// next is the request for its next page, without the size.
	next   convert.Listing
	jobs   *admission.JobListing
	expiry *time.Timer
}

// page returns a page, followed by one more job if there is another page. Most callers read only the first page, so
// that keeps no listing.
func (c *jobListings) page(ctx context.Context, image *admission.Image, l convert.Listing) (rows []admission.ListedJob, err *admission.Error) {
	if l.After.Began == 0 {
		return image.ListJobs(l.Filter, l.After.Due, l.After.Seq, l.Size+1)
	}
	at := convert.Listing{Filter: l.Filter, After: l.After}
	jobs := c.take(at)
	if jobs == nil {
		jobs, err = image.NewJobListing(l.Filter, l.After.Due, l.After.Seq)
		if err != nil || ctx.Err() != nil { // an incomplete listing must not be kept
			return nil, err
		}
	}
	rows, err = jobs.Next(image, l.Size)
	if len(rows) > l.Size && ctx.Err() == nil { // Next may have scanned too
		at.After.Due, at.After.Seq = rows[l.Size-1].DueAt, rows[l.Size-1].Seq
		c.keep(at, jobs)
	}
	return rows, err
}

// take removes and returns the listing that continues with this request, or nil.
func (c *jobListings) take(next convert.Listing) *admission.JobListing {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.kept, func(k *keptListing) bool { return k.next == next })
	if i < 0 {
		return nil
	}
	return c.remove(i)
}

func (c *jobListings) keep(next convert.Listing, jobs *admission.JobListing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.kept) == maxJobListings {
		c.remove(0)
	}
	c.kept = append(c.kept, &keptListing{next, jobs, time.AfterFunc(jobListingIdle, func() { c.take(next) })})
}

func (c *jobListings) remove(i int) *admission.JobListing {
	k := c.kept[i]
	k.expiry.Stop()
	c.kept = slices.Delete(c.kept, i, i+1)
	return k.jobs
}
