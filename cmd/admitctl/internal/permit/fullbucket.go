package permit

import (
	"context"
	"errors"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// nameFullBuckets adds the buckets' names to a shed by limits.keys, which has none. It asks
// for an explanation, and returns err unchanged if it gets none.
func (a *app) nameFullBuckets(ctx context.Context, c *client.Client, work client.Work, err error) error {
	shed, ok := errors.AsType[*client.ShedError](err)
	if !ok || !cli.KeysFull(shed.Shed) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	req := &admitv1.ExplainRequest{
		Pool: work.Pool, Tenant: work.Tenant, Category: work.Category, RateOnly: work.RateOnly, Costs: work.Costs.Map(), Keys: work.Keys.Map(),
	}
	resp, _ := c.Status().Explain(ctx, req)
	if names := cli.FullBuckets(resp.GetExplanation().GetLimits()); len(names) > 0 {
		return &cli.KeysFullError{ShedError: shed, Buckets: names}
	}
	return err
}
