package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func leaseLost(context.Context, int, *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
	return &admitv1.RenewResponse{Results: []*admitv1.RenewResult{{Result: admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST}}}, nil
}

func TestLeaseStartsAfterTheReportedWait(t *testing.T) {
	f := &fake{onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		p := permit("p", 10*time.Second)
		p.Waited = durationpb.New(8 * time.Second)
		hold(context.Background(), 10*time.Second) // the response takes 2 s
		return granted(p), nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		d, err := c.Acquire(t.Context(), client.Work{MaxWait: time.Minute})
		if err != nil || d.Permit.StopBy().Sub(f.began) != 16500*time.Millisecond {
			t.Errorf("got %+v, %v; want to stop at 16.5s", d.Permit, err)
		}
	})
}

func TestNoWorkStartsUnderAPermitThatExpiredInTransit(t *testing.T) {
	f := &fake{onRenew: leaseLost, onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		hold(context.Background(), 6*time.Second)
		return granted(permit("p", 5*time.Second)), nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		err := c.Do(t.Context(), client.Work{MaxWait: 10 * time.Second}, func(context.Context, *client.Permit) error {
			t.Error("work started")
			return nil
		})
		if n := len(noted(f, &f.acquires)); !errors.Is(err, client.ErrPermitLost) || n != 4 {
			t.Errorf("got %v after %d attempts, want ErrPermitLost after 4", err, n)
		}
	})
}

func TestANearlyExpiredReplayIsRenewedOnArrival(t *testing.T) {
	f := &fake{onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		d := granted(permit("p", 10*time.Millisecond))
		d.Replayed = true
		return d, nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		if d, err := c.Acquire(t.Context(), work); err != nil || d.Permit.TTL != 30*time.Second {
			t.Errorf("got %+v, %v; want the renewed TTL", d.Permit, err)
		}
	})
}

func TestAClaimLateInAPoll(t *testing.T) {
	const late = 9 * time.Second
	unavailable := func(context.Context, int, *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		return nil, refusal(codes.Unavailable, "NO_QUORUM", 0)
	}
	for name, tc := range map[string]struct {
		f      *fake
		waited *durationpb.Duration
		want   admitv1.Outcome
	}{
		"wait reported":              {&fake{onRenew: unavailable}, durationpb.New(late), admitv1.Outcome_OUTCOME_DONE},
		"late response":              {&fake{}, nil, admitv1.Outcome_OUTCOME_DONE},
		"late response, lease lost":  {&fake{onRenew: leaseLost}, nil, admitv1.Outcome_OUTCOME_NOT_STARTED},
		"late response, unavailable": {&fake{onRenew: unavailable}, nil, admitv1.Outcome_OUTCOME_NOT_STARTED},
	} {
		tc.f.onNextDue = func(ctx context.Context, n int, _ *admitv1.NextDueRequest) ([]*admitv1.Claim, error) {
			if n > 0 {
				return nil, nil
			}
			hold(ctx, late)
			p := permit("p", 10*time.Second)
			p.Waited = tc.waited
			return []*admitv1.Claim{{Permit: p}}, nil
		}
		inBubble(t, tc.f, func(t *testing.T, c *client.Client) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			w := client.Worker{Client: c, Pool: "email", Handler: func(ctx context.Context, _ *client.Claim) error {
				hold(ctx, 5*time.Second)
				return context.Cause(ctx)
			}}
			err := w.Run(ctx)
			if got := noted(tc.f, &tc.f.releases); err != nil || len(got) != 1 || got[0].req.GetOutcome() != tc.want {
				t.Errorf("%s: released %v, %v; want %v", name, got, err, tc.want)
			}
		})
	}
}

func TestAHungRenewLosesNoPermit(t *testing.T) {
	f := &fake{
		onAcquire: func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			return granted(permit(r.GetTtl().String(), r.GetTtl().AsDuration())), nil
		},
		onRenew: func(ctx context.Context, n int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
			if n == 0 {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return renewed(r, 10*time.Second), nil
		},
	}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		outlast := func(ttl time.Duration) error {
			return c.Do(t.Context(), client.Work{TTL: ttl}, func(ctx context.Context, _ *client.Permit) error {
				hold(ctx, 2*ttl)
				return context.Cause(ctx)
			})
		}
		long := make(chan error)
		go func() { long <- outlast(300 * time.Second) }()
		hold(t.Context(), 101*time.Second)
		if err := errors.Join(outlast(10*time.Second), <-long); err != nil {
			t.Error(err)
		}
	})
}

func TestAShortLeaseIsRenewedBesideALongOne(t *testing.T) {
	f := &fake{onAcquire: func(n int, req *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		return granted(permit(req.GetTenant(), req.GetTtl().AsDuration())), nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		err := c.Do(t.Context(), client.Work{Tenant: "long", TTL: time.Hour}, func(ctx context.Context, _ *client.Permit) error {
			hold(ctx, time.Second)
			return c.Do(ctx, client.Work{Tenant: "short", TTL: 3 * time.Second}, func(ctx context.Context, _ *client.Permit) error {
				hold(ctx, 10*time.Second)
				return context.Cause(ctx)
			})
		})
		if err != nil {
			t.Error(err)
		}
	})
}
