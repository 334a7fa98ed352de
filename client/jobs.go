package client

import (
	"context"
	"iter"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
		entries := page.GetEntries()
		if group := req.GetFilter().GetGroup(); group != "" { // an older node ignores this filter
			entries = slices.DeleteFunc(entries, func(e *admitv1.Entry) bool { return e.GetGroup() != group })
		}
		return entries, page.GetNextPageToken(), err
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

// groupFilterLevel is the feature level from which every node knows DeadFilter.group. An older node would ignore it, and
// redrive all of the tenant's dead letters.
const groupFilterLevel = 11

// RedriveGroup queues a group's dead letters again, and returns how many. It needs the operator role.
//
// It retries transient failures. The count omits the jobs of a call whose response was lost.
func (c *Client) RedriveGroup(ctx context.Context, pool, tenant, group string) (redriven int64, err error) {
	if tenant == "" || group == "" {
		return 0, status.Error(codes.InvalidArgument, "RedriveGroup needs a tenant and a group")
	}
	filter := &admitv1.DeadFilter{Tenant: tenant, Group: group}
	var first *admitv1.ListDeadResponse
	err = c.retry(ctx, func(ctx context.Context) (err error) {
		first, err = c.dueWork.ListDead(ctx, &admitv1.ListDeadRequest{Pool: pool, Filter: filter, PageSize: 1})
		return err
	})
	if err != nil {
		return 0, err
	}
	if first.GetFeatureLevel() < groupFilterLevel {
		return 0, status.Errorf(codes.FailedPrecondition, "RedriveGroup needs feature level %d; finish the cluster's upgrade", groupFilterLevel)
	}
	req := &admitv1.RedriveRequest{Pool: pool, Filter: filter}
	for {
		var page *admitv1.RedriveResponse
		err = c.retry(ctx, func(ctx context.Context) (err error) {
			page, err = c.dueWork.Redrive(ctx, req)
			return makeAbortedRetryable(err)
		})
		redriven += int64(page.GetRedriven())
		req.PageToken = page.GetNextPageToken()
		if err != nil || req.PageToken == "" {
			return redriven, err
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
