package client

import (
	"context"

	"github.com/admitd/admit/internal/clientlink"
	"github.com/admitd/admit/internal/outage"
)

func init() {
	clientlink.Attempt = func(ctx context.Context, c any, send func(ctx context.Context) error) error {
		return c.(*Client).tryUntimed(ctx, send)
	}
	clientlink.OutageRecord = func(c any) *outage.Record { return c.(*Client).outage }
}
