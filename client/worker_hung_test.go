package client_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// endless always has a claim, which ends at its first renewal, after 10 s, if lost is set.
func endless(lost bool) *fake {
	f := &fake{onNextDue: func(_ context.Context, n int, _ *admitv1.NextDueRequest) ([]*admitv1.Claim, error) {
		return claims(n, 1), nil
	}}
	f.onRenew = func(_ context.Context, _ int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		resp := renewed(r, 30*time.Second)
		if lost {
			resp.Results[0] = &admitv1.RenewResult{Result: admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST, LossReason: admitv1.LossReason_LOSS_REASON_REVOKED}
		}
		return resp, nil
	}
	return f
}

func TestWorkerAbandonsHungHandlers(t *testing.T) {
	for name, tc := range map[string]struct {
		lost    bool
		work    time.Duration
		started int64 // in 590 s
		stops   bool
	}{
		"hung":             {true, time.Hour, 10, true},
		"returns late":     {true, 100 * time.Second, 40, false},
		"slow to stop":     {true, 14 * time.Second, 43, false},
		"long but healthy": {false, time.Hour, 1, false},
	} {
		for _, batches := range []bool{false, true} {
			inBubble(t, endless(tc.lost), func(t *testing.T, c *client.Client) {
				var started atomic.Int64
				work := func() error {
					started.Add(1)
					hold(t.Context(), tc.work)
					return nil
				}
				w := &client.Worker{Client: c, Pool: "email", DrainTimeout: time.Second}
				if batches {
					w.BatchHandler = func(context.Context, []*client.Claim) error { return work() }
				} else {
					w.Handler = func(context.Context, *client.Claim) error { return work() }
				}
				began, r := time.Now(), start(t, w)
				<-time.After(590 * time.Second)
				r.stop()
				err := <-r.ended
				if stopped := err != nil && strings.Contains(err.Error(), "hung (10)"); stopped != tc.stops || started.Load() != tc.started {
					t.Errorf("%s: started %d, want %d; ended with %v", name, started.Load(), tc.started, err)
				}
				if waited := time.Since(began) >= time.Hour; waited == tc.lost {
					t.Errorf("%s: Run returned after %v", name, time.Since(began))
				}
				<-time.After(tc.work)
				synctest.Wait()
			})
		}
	}
}

func TestWorkerKeepsItsConcurrencyThroughAnOutage(t *testing.T) {
	f := endless(false)
	f.onRenew = func(context.Context, int, *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		return nil, status.Error(codes.Unavailable, "down")
	}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		var started atomic.Int64
		r := start(t, &client.Worker{Client: c, Pool: "email", Handler: func(context.Context, *client.Claim) error {
			started.Add(1)
			hold(t.Context(), 3*time.Minute)
			return nil
		}})
		<-time.After(2 * time.Minute)
		r.stop()
		if err := <-r.ended; err != nil || started.Load() != 1 {
			t.Errorf("started %d handlers, and ended with %v", started.Load(), err)
		}
		<-time.After(time.Hour)
	})
}

func TestWorkerAtItsHungLimitLeavesALongJob(t *testing.T) {
	f := endless(false)
	var long atomic.Pointer[client.Claim]
	f.onRenew = func(_ context.Context, _ int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		resp := renewed(r, 30*time.Second)
		for i, token := range r.Tokens {
			if token != long.Load().Token {
				resp.Results[i] = &admitv1.RenewResult{Result: admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST, LossReason: admitv1.LossReason_LOSS_REASON_REVOKED}
			}
		}
		return resp, nil
	}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		long.Store(nil)
		var drained atomic.Bool
		w := &client.Worker{Client: c, Pool: "email", Concurrency: 2, Handler: func(ctx context.Context, c *client.Claim) error {
			if long.CompareAndSwap(nil, c) {
				hold(ctx, time.Hour)
				drained.Store(errors.Is(context.Cause(ctx), client.ErrDrained))
			}
			hold(t.Context(), time.Hour)
			return nil
		}}
		began := time.Now()
		if err := w.Run(t.Context()); err == nil || !drained.Load() || time.Since(began) > 315*time.Second {
			t.Errorf("ended after %v with %v; the long job was interrupted: %t", time.Since(began), err, drained.Load())
		}
		<-time.After(2 * time.Hour)
	})
}

func TestWorkerWaitsForBackgroundReleases(t *testing.T) {
	for outage, want := range map[time.Duration]bool{25 * time.Second: true, time.Hour: false} {
		var up, released atomic.Bool
		f := endless(false)
		f.onRelease = func(int, *admitv1.ReleaseRequest) (admitv1.LeaseResult, error) {
			if !up.Load() {
				return 0, status.Error(codes.Unavailable, "down")
			}
			released.Store(true)
			return admitv1.LeaseResult_LEASE_RESULT_RELEASED, nil
		}
		inBubble(t, f, func(t *testing.T, c *client.Client) {
			up.Store(false)
			released.Store(false)
			defer time.AfterFunc(outage, func() { up.Store(true) }).Stop()
			ctx, stop := context.WithCancel(t.Context())
			w := &client.Worker{Client: c, Pool: "email", Handler: func(context.Context, *client.Claim) error {
				stop()
				return nil
			}}
			began := time.Now()
			if err := w.Run(ctx); err != nil || released.Load() != want || time.Since(began) > time.Minute {
				t.Errorf("outage of %v: ended after %v with %v; released: %t", outage, time.Since(began), err, released.Load())
			}
		})
	}
}
