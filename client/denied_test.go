package client_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestRejectedCredentialsAreNotRetried(t *testing.T) {
	for _, code := range []codes.Code{codes.Unauthenticated, codes.PermissionDenied} {
		err := status.Error(code, "rejected")
		f := &fake{
			onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) { return nil, err },
			onNextDue: func(context.Context, int, *admitv1.NextDueRequest) ([]*admitv1.Claim, error) { return nil, err },
		}
		inBubble(t, f, func(t *testing.T, c *client.Client) {
			if err := c.Do(t.Context(), work, nil); status.Code(err) != code || len(noted(f, &f.acquires)) != 1 {
				t.Errorf("Do: got %v, want %s after one call", err, code)
			}
			w := client.Worker{Client: c, Pool: "email"}
			if err := w.Run(t.Context()); status.Code(err) != code || len(noted(f, &f.polls)) != 1 {
				t.Errorf("Run: got %v, want %s after one call", err, code)
			}
		})
	}
}

func TestAPermitOutOfScopeIsLostAlone(t *testing.T) {
	f := &fake{
		onAcquire: func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			return granted(permit(r.GetTenant(), 30*time.Second)), nil
		},
		onRenew: func(_ context.Context, _ int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
			if slices.Contains(r.GetTokens(), "denied") {
				return nil, status.Error(codes.PermissionDenied, "out of scope")
			}
			return renewed(r, 30*time.Second), nil
		},
	}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		var jobs sync.WaitGroup
		for _, tenant := range []string{"a", "denied", "b"} {
			jobs.Go(func() {
				err := c.Do(t.Context(), client.Work{Tenant: tenant}, func(ctx context.Context, _ *client.Permit) error {
					hold(ctx, time.Minute)
					return context.Cause(ctx)
				})
				if errors.Is(err, client.ErrPermitLost) != (tenant == "denied") {
					t.Errorf("tenant %s: got %v", tenant, err)
				}
			})
		}
		jobs.Wait()
		if n := len(noted(f, &f.renews)); n > 20 {
			t.Errorf("%d Renew calls in a minute", n)
		}
	})
}
