package client_test

import (
	"context"
	"errors"
	"testing"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestMoneyRoundsToMillionths(t *testing.T) {
	for units, want := range map[float64]int64{50: 50_000_000, 2.01: 2_010_000, -0.69: -690_000, 0.000001: 1} {
		if got := client.Money(units); got != want {
			t.Errorf("%v: got %d, want %d", units, got, want)
		}
	}
}

func TestDoReleasesWithEstimated(t *testing.T) {
	f := &fake{}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		err := errors.Join(
			c.Do(t.Context(), work, func(_ context.Context, p *client.Permit) error { p.SetEstimated(); return nil }),
			c.Do(t.Context(), work, func(context.Context, *client.Permit) error { return nil }),
		)
		if sent := noted(f, &f.releases); err != nil || len(sent) != 2 || !sent[0].req.GetEstimated() || sent[1].req.GetEstimated() {
			t.Errorf("got %v after %v, want only the first release estimated", err, sent)
		}
	})
}

func TestLowerCosts(t *testing.T) {
	f := &fake{onRenew: func(_ context.Context, _ int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		result := admitv1.LeaseResult(admitv1.LeaseResult_value["LEASE_RESULT_"+r.GetTokens()[0]])
		return &admitv1.RenewResponse{Results: []*admitv1.RenewResult{{Result: result}}}, nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		for token, want := range map[string]error{"RENEWED": nil, "CANCELLED": client.ErrCancelled, "ALREADY_RELEASED": client.ErrPermitLost} {
			err := c.LowerCosts(t.Context(), token, 3, client.Amounts{"money": 5})
			sent := noted(f, &f.renews)
			if last := sent[len(sent)-1].req; !errors.Is(err, want) || last.GetCost() != 3 || last.GetCosts()["money"] != 5 {
				t.Errorf("%s: got %v after %v, want %v", token, err, last, want)
			}
		}
	})
}
