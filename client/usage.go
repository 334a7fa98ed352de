package client

import (
	"context"
	"iter"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Usage returns the service that reports usage and budgets.
func (c *Client) Usage() admitv1.UsageServiceClient { return c.usage }

// UsageRows yields the rows of a usage report, through all its pages. An error ends it.
func (c *Client) UsageRows(ctx context.Context, req *admitv1.GetUsageRequest) iter.Seq2[*admitv1.UsageRow, error] {
	return allPages(req.GetPageToken(), func(token string) ([]*admitv1.UsageRow, string, error) {
		next := proto.CloneOf(req)
		next.PageToken = token
		page, err := c.usage.GetUsage(ctx, next)
		return page.GetRows(), page.GetNextPageToken(), err
	})
}
