package cluster

import (
	"context"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// listMembersAfresh calls ListMembers on a new connection.
func (a *app) listMembersAfresh(ctx context.Context) (*admitv1.ListMembersResponse, error) {
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
}

func (a *app) warnIfStale(resp *admitv1.ListMembersResponse) {
	if cli.StaleMembers(resp) {
		a.Say("warning: the member list may be stale: it comes from %s, and no leader has confirmed it", resp.GetNodeId())
	}
}
