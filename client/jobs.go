package client

import (
	"context"
	"iter"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// ListJobs yields the queued and running jobs that match, earliest due time first, through all pages. An error ends it.
func (c *Client) ListJobs(ctx context.Context, req *admitv1.ListEntriesRequest) iter.Seq2[*admitv1.Entry, error] {
	return allPages(req.GetPageToken(), func(token string) ([]*admitv1.Entry, string, error) {
		next := proto.CloneOf(req)
		next.PageToken = token
		page, err := c.dueWork.ListEntries(ctx, next)
		return page.GetEntries(), page.GetNextPageToken(), err
	})
}

// ListDead yields the dead letters that match, through all pages. An error ends it.
func (c *Client) ListDead(ctx context.Context, req *admitv1.ListDeadRequest) iter.Seq2[*admitv1.Entry, error] {
	return allPages(req.GetPageToken(), func(token string) ([]*admitv1.Entry, string, error) {
		next := proto.CloneOf(req)
		next.PageToken = token
		page, err := c.dueWork.ListDead(ctx, next)
		return page.GetEntries(), page.GetNextPageToken(), err
	})
}

// CancelJobs cancels the queued, running and dead jobs that match, and returns how many. It needs the producer or operator role.
//
// It makes a call for every 250 jobs, and retries transient failures. The count omits the jobs of a call whose response
// was lost. After an error, call it again to cancel the rest.
func (c *Client) CancelJobs(ctx context.Context, req *admitv1.CancelEntriesRequest) (cancelled int64, err error) {
	req = proto.CloneOf(req)
	for {
		var page *admitv1.CancelEntriesResponse
		err = c.retry(ctx, func(ctx context.Context) (err error) {
			page, err = c.dueWork.CancelEntries(ctx, req)
			return makeAbortedRetryable(err)
		})
		cancelled += page.GetCancelled()
		req.PageToken = page.GetNextPageToken()
		if err != nil || req.PageToken == "" {
			return cancelled, err
		}
	}
}

// allPages yields the rows of a list from a page token on. read returns a page and the token of the next one.
func allPages[T any](first string, read func(token string) ([]*T, string, error)) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		for token := first; ; {
			rows, next, err := read(token)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, row := range rows {
				if !yield(row, nil) {
					return
				}
			}
			if next == "" {
				return
			}
			token = next
		}
	}
}
