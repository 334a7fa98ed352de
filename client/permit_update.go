package client

import (
	"context"
	"maps"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// PermitUpdate is what running work has learned about its costs. A zero field changes nothing.
type PermitUpdate struct {
	// Cost and Costs lower the reservation; see [Client.LowerCosts].
	Cost  int64
	Costs Amounts
	// CostIfLost and CostsIfLost replace those of [Work].
	CostIfLost  int64
	CostsIfLost Amounts
	// LedgerKeys are as for [Permit.SetLedgerKeys], and also apply if the permit is lost.
	LedgerKeys Keys
}

// UpdatePermit renews a live permit with an update, and returns an error if its work should stop.
func (c *Client) UpdatePermit(ctx context.Context, token string, u PermitUpdate) error {
	l := c.keeper.find(token)
	resp, _, err := c.renew(ctx, &admitv1.RenewRequest{
		Tokens: []string{token}, Cost: u.Cost, Costs: maps.Clone(u.Costs), UntilReleased: l != nil,
		CostIfLost: u.CostIfLost, CostsIfLost: maps.Clone(u.CostsIfLost), LedgerKeys: maps.Clone(u.LedgerKeys),
	})
	for _, r := range resp.GetResults() {
		err = stopCause(r)
		if err != nil && l != nil {
			c.keeper.askToStop(l, err)
		}
	}
	return err
}
