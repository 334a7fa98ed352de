package client_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
			resp.Results[0] = &admitv1.RenewResult{Result: admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST}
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
		"returns late":     {true, 100 * time.Second, 15, false},
		"slow to stop":     {true, 35 * time.Second, 17, false},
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
