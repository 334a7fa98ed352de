package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// minRemaining is the least time left on a permit for the keeper to renew it reliably. A replayed permit can
// arrive with less, and is then renewed at once.
const minRemaining = 500 * time.Millisecond

var errExpiredInTransit = fmt.Errorf("expired before the response arrived: %w", ErrPermitLost)

// renewer says who will renew a permit: the caller or the keeper. Only the keeper's permits are renewed with
// RenewRequest.until_released. That flag keeps a permit alive after a request to stop, so it needs a renewer that
// passes the request on to the work.
type renewer bool

const (
	byCaller renewer = false
	byKeeper renewer = true
)

func (p *Permit) dueOnArrival(replayed bool) bool {
	return p.live() && (time.Since(p.Asked) > p.TTL/3 || (replayed && p.TTL < minRemaining))
}

// refresh renews new permits that are already due for renewal, and updates them.
// That happens if the response was delayed, or a replayed permit has little time left.
// Only the cluster knows whether such a permit is still live.
func (c *Client) refresh(ctx context.Context, by renewer, replayed bool, permits ...*Permit) error {
	var due []*Permit
	var tokens []string
	for _, p := range permits {
		if p.dueOnArrival(replayed) {
			due, tokens = append(due, p), append(tokens, p.Token)
		}
	}
	if len(due) == 0 {
		return nil
	}
	resp, sent, err := c.renew(ctx, &admitv1.RenewRequest{Tokens: tokens, UntilReleased: by == byKeeper})
	if err != nil {
		return err
	}
	for i, r := range resp.GetResults()[:min(len(resp.GetResults()), len(due))] {
		switch p, cause := due[i], stopCause(r); {
		case cause == nil:
			// A replay, or a grant at its max_hold, reported only a part of the TTL.
			if ttl := r.GetExpiresIn().AsDuration(); replayed || p.AtMaxHold || r.GetAtMaxHold() || ttl < p.TTL {
				p.TTL = ttl
			}
			p.Asked, p.AtMaxHold, p.holdEnds = sent, r.GetAtMaxHold(), holdEndOf(r, sent)
		case errors.Is(cause, ErrCancelled):
			p.State = admitv1.PermitState_PERMIT_STATE_CANCELLED
		default:
			p.State = admitv1.PermitState_PERMIT_STATE_LOST
		}
	}
	return nil
}

// confirm returns an error unless work can safely start under a new permit.
func (c *Client) confirm(ctx context.Context, by renewer, replayed bool, p *Permit) error {
	switch err := c.refresh(ctx, by, replayed, p); {
	case p.usable():
		return nil
	case err != nil:
		return err
	default:
		return errExpiredInTransit
	}
}
