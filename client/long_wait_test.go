package client_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/dev/bubble"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestWaitOverAMinute(t *testing.T) {
	for name, tc := range map[string]struct {
		shed  *admitv1.Shed
		waits []time.Duration
	}{
		"refill too late": {&admitv1.Shed{RetryAfter: durationpb.New(time.Hour)}, []time.Duration{10 * time.Second}},
		"never grantable": {&admitv1.Shed{}, []time.Duration{10 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
				return shed(tc.shed), nil
			}}
			inBubble(t, f, func(t *testing.T, c *client.Client) {
				err := c.Take(t.Context(), client.Work{Pool: "p", Tenant: "t", MaxWait: 150 * time.Second})
				if _, ok := errors.AsType[*client.ShedError](err); !ok {
					t.Errorf("got %v, want a ShedError", err)
				}
				var waits []time.Duration
				for _, a := range noted(f, &f.acquires) {
					waits = append(waits, a.req.GetMaxWait().AsDuration())
				}
				if !slices.Equal(waits, tc.waits) {
					t.Errorf("sent max_wait %v, want %v", waits, tc.waits)
				}
			})
		})
	}
}

// stayQueued is how a cluster responds to a request that it cannot grant.
func stayQueued(r *admitv1.AcquireRequest) *admitv1.Decision {
	hold(context.Background(), r.GetMaxWait().AsDuration())
	return shed(&admitv1.Shed{Reason: admitv1.Reason_REASON_POOL_CAP, PollAfter: durationpb.New(time.Second), Queued: r.TotalWait != nil})
}

func TestDoWaitsAsOneRequest(t *testing.T) {
	f := &fake{onAcquire: func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) { return stayQueued(r), nil }}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(11*time.Minute+time.Second, cancel)
		err := c.Do(ctx, client.Work{RequestID: "one", IssuedAt: time.Now()}, nothing)
		if _, denied := errors.AsType[*client.ShedError](err); !denied || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the cancellation and the denial", err)
		}
		calls := noted(f, &f.acquires)[1:]
		for i, a := range calls {
			if a.at != time.Duration(i)*10*time.Second || a.req.TotalWait == nil || f.began.Add(a.at).Sub(a.req.GetIssuedAt().AsTime()) > time.Minute {
				t.Errorf("call %d at %v: %v", i, a.at, a.req)
			}
		}
		if len(calls) != 67 {
			t.Errorf("%d calls waited, want 67", len(calls))
		}
	})
}

// Requests without a place still get what is free, and a real denial on time.
func TestRequestsThatWaitInTheClient(t *testing.T) {
	f := &fake{onAcquire: func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		if r.GetLockKey() == "free" {
			return granted(permit("p", time.Minute)), nil
		}
		return stayQueued(r), nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		var callers sync.WaitGroup
		for i := range 1600 {
			callers.Go(func() {
				d, err := c.Acquire(t.Context(), client.Work{LockKey: strconv.Itoa(i % 400), MaxWait: 15 * time.Second})
				if took := time.Since(f.began); err != nil || d.Shed == nil || took < 14*time.Second || took > 15*time.Second {
					t.Errorf("got %v, %v after %v", d.Shed, err, took)
				}
			})
		}
		synctest.Wait()
		if d, err := c.Acquire(t.Context(), client.Work{LockKey: "free", MaxWait: time.Hour}); d.Permit == nil || time.Since(f.began) > 0 {
			t.Errorf("a free lock got %v, %v after %v", d.Shed, err, time.Since(f.began))
		}
		callers.Wait()
		if n := len(noted(f, &f.acquires)); n > 5000 {
			t.Errorf("%d calls, want the polls to be spaced", n)
		}
	})
}

func TestBacklogFailsTogetherInAnOutage(t *testing.T) {
	f := &fake{onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		return nil, refusal(codes.Unavailable, "NO_QUORUM", 2*time.Second)
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		var callers sync.WaitGroup
		for range 300 {
			callers.Go(func() {
				if err := c.Do(t.Context(), work, nothing); status.Code(err) != codes.Unavailable {
					t.Errorf("got %v", err)
				}
			})
		}
		if callers.Wait(); time.Since(f.began) > 15*time.Second {
			t.Errorf("the last failed after %v, want within the retry period", time.Since(f.began))
		}
	})
}

func TestCloseReleasesAGrantInFlight(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := &fake{onAcquire: func(n int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			hold(context.Background(), r.GetMaxWait().AsDuration())
			d := granted(permit("p", time.Minute))
			d.Replayed = n > 0
			return d, nil
		}}
		node := serve(f)
		defer node.stop()
		c := dialled(t, "passthrough:///fake", map[string]*fakeNode{"fake": node})
		go func() { _ = c.TryDo(t.Context(), client.Work{MaxWait: time.Hour}, nothing) }()
		synctest.Wait()
		if err := c.Close(); err != nil || len(noted(f, &f.releases)) != 1 {
			t.Errorf("got %v and the releases %v, want one", err, noted(f, &f.releases))
		}
	})
}
