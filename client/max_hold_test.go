package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// holding grants for 30 s or until the request's max_hold, and renews for 30 s. From revokedAt on, the permit is lost.
func holding(revokedAt time.Duration) *fake {
	const ttl = 30 * time.Second
	f := &fake{}
	left := func() time.Duration {
		return noted(f, &f.acquires)[0].req.GetMaxHold().AsDuration() - time.Since(f.began)
	}
	f.onAcquire = func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		p := permit("p", min(ttl, left()))
		p.AtMaxHold = left() <= ttl
		return granted(p), nil
	}
	f.onRenew = func(_ context.Context, _ int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		resp := renewed(r, ttl)
		resp.Results[0].HoldLeft = durationpb.New(left())
		if time.Since(f.began) >= revokedAt {
			resp.Results[0] = &admitv1.RenewResult{Result: admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST, LossReason: admitv1.LossReason_LOSS_REASON_REVOKED}
		}
		return resp, nil
	}
	return f
}

func TestMaxHold(t *testing.T) {
	const s, never = time.Second, time.Hour
	for name, tc := range map[string]struct {
		maxHold, work, revokedAt time.Duration
		cause                    error
		ends                     time.Duration
		renews, releases         int
	}{
		"hung":                 {65 * s, never, never, client.ErrMaxHold, 65 * s, 6, 1},
		"hung, below the TTL":  {9 * s, never, never, client.ErrMaxHold, 9 * s, 1, 1},
		"done just in time":    {65 * s, 64900 * time.Millisecond, never, nil, 64900 * time.Millisecond, 6, 1},
		"revoked near the end": {65 * s, never, 45 * s, client.ErrRevoked, 50 * s, 5, 1},
	} {
		f := holding(tc.revokedAt)
		inBubble(t, f, func(t *testing.T, c *client.Client) {
			err := c.Do(t.Context(), client.Work{MaxHold: tc.maxHold}, func(ctx context.Context, _ *client.Permit) error {
				hold(ctx, tc.work)
				if cause, at := context.Cause(ctx), time.Since(f.began); !errors.Is(cause, tc.cause) || at != tc.ends {
					t.Errorf("%s: ended at %v with %v, want %v with %v", name, at, cause, tc.ends, tc.cause)
				}
				return context.Cause(ctx)
			})
			if errors.Is(err, client.ErrPermitLost) != (tc.cause != nil) || errors.Is(err, client.ErrMaxHold) && errors.Is(err, client.ErrRevoked) {
				t.Errorf("%s: got %v", name, err)
			}
			if renews, releases := len(noted(f, &f.renews)), len(noted(f, &f.releases)); renews != tc.renews || releases != tc.releases {
				t.Errorf("%s: %d renewals and %d releases, want %d and %d", name, renews, releases, tc.renews, tc.releases)
			}
		})
	}
}

func TestAnInnerPermitIsReleasedWhenTheOuterHoldEnds(t *testing.T) {
	f := &fake{onAcquire: func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		if r.MaxHold == nil {
			return granted(permit("inner", time.Hour)), nil
		}
		p := permit("outer", time.Second)
		p.AtMaxHold = true
		return granted(p), nil
	}, onRenew: func(context.Context, int, *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		return nil, errors.New("unreachable")
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		err := c.Do(t.Context(), client.Work{MaxHold: time.Second}, func(ctx context.Context, _ *client.Permit) error {
			return c.Do(ctx, work, func(ctx context.Context, _ *client.Permit) error {
				<-ctx.Done()
				return ctx.Err()
			})
		})
		if sent := noted(f, &f.releases); !errors.Is(err, client.ErrMaxHold) || len(sent) != 2 || sent[0].req.GetToken() != "inner" {
			t.Errorf("got %v after the releases %v", err, sent)
		}
	})
}
