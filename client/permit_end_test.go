package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// keeping renews as for until_released, with a max_hold of 35 s.
func keeping(stop admitv1.StopReason) *fake {
	f := endless(false)
	f.onRenew = func(_ context.Context, _ int, r *admitv1.RenewRequest) (*admitv1.RenewResponse, error) {
		resp := renewed(r, 30*time.Second)
		for _, result := range resp.Results {
			result.StopReason, result.HoldLeft = stop, durationpb.New(max(35*time.Second-time.Since(f.began), 0))
		}
		return resp, nil
	}
	return f
}

func TestOnlyAHandlerThatFailsHasStopped(t *testing.T) {
	for name, tc := range map[string]struct {
		result           error
		setDone, stopped bool
	}{
		"returns":         {nil, false, false},
		"fails":           {context.Canceled, false, true},
		"fails when done": {context.Canceled, true, false},
	} {
		f := keeping(0)
		inBubble(t, f, func(t *testing.T, c *client.Client) {
			handler := func(ctx context.Context, p *client.Permit) error {
				<-ctx.Done()
				if tc.setDone {
					p.SetDone()
				}
				return tc.result
			}
			err := c.Do(t.Context(), work, handler)
			if errors.Is(err, client.ErrMaxHold) != tc.stopped || !errors.Is(err, tc.result) {
				t.Errorf("%s: got %v", name, err)
			}
			err = middleware.NewLimiter(c, middleware.WithFailOpen()).Do(t.Context(), work, handler)
			sent := noted(f, &f.releases)
			if err != nil || len(sent) != 2 {
				t.Fatalf("%s: got %v after %d releases", name, err, len(sent))
			}
			for i, r := range sent {
				if (r.req.GetOutcome() == admitv1.Outcome_OUTCOME_DONE) == tc.stopped || (r.req.GetStopReason() == admitv1.StopReason_STOP_REASON_MAX_HOLD) != tc.stopped {
					t.Errorf("%s: release %d is %v", name, i, r.req)
				}
			}
		})
	}
}

func TestAnHTTPHandlerThatReturnsAfterARequestToStopIsDone(t *testing.T) {
	f := keeping(0)
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		limit := middleware.HTTP(c, func(*http.Request) client.Work { return work })
		handler := limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		if got := releasedAs(f); !strings.HasSuffix(got, ":DONE") {
			t.Errorf("released %s", got)
		}
	})
}

func TestACancelledHandlerIsAbandonedAfterMaxHoldAndStillRenewed(t *testing.T) {
	f := keeping(admitv1.StopReason_STOP_REASON_CANCELLED)
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		ctx, stop := context.WithCancel(t.Context())
		w := &client.Worker{Client: c, Pool: "email", Handler: func(context.Context, *client.Claim) error {
			stop()
			time.Sleep(95 * time.Second)
			return nil
		}}
		err := w.Run(ctx)
		if at := time.Since(f.began); err != nil || at != 40*time.Second {
			t.Errorf("ended after %v with %v", at, err)
		}
		time.Sleep(time.Hour)
		if n := len(noted(f, &f.renews)); n != 9 {
			t.Errorf("%d renewals, want 9", n)
		}
	})
}

func TestAFailedPollIsRepeated(t *testing.T) {
	f := &fake{onNextDue: func(_ context.Context, n int, _ *admitv1.NextDueRequest) ([]*admitv1.Claim, error) {
		if n == 0 {
			return nil, refusal(codes.Internal, "", 0)
		}
		return nil, nil
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
		defer stop()
		err := (&client.Worker{Client: c, Pool: "email"}).Run(ctx)
		id := func(n int) string { return noted(f, &f.polls)[n].req.GetRequestId() }
		if err != nil || id(0) != id(1) || id(1) == id(2) {
			t.Errorf("polled with %s, %s and %s, and ended with %v", id(0), id(1), id(2), err)
		}
	})
}

func TestALateCostOutlastsAnOutageOrIsReported(t *testing.T) {
	var down atomic.Bool
	f := &fake{onRelease: func(int, *admitv1.ReleaseRequest) (admitv1.LeaseResult, error) {
		if down.Load() {
			return 0, refusal(codes.Unavailable, "NO_QUORUM", 0)
		}
		return admitv1.LeaseResult_LEASE_RESULT_ALREADY_RELEASED, nil // and never settled_late
	}}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		var p *client.Permit
		_ = c.Do(t.Context(), work, func(_ context.Context, granted *client.Permit) error {
			p = granted
			return client.Dead{}
		})
		down.Store(true)
		p.SetActualCost(6)
		time.Sleep(time.Minute)
		for _, want := range []string{"has forgotten the permit", "more than 10 minutes"} {
			p.SetActualCost(7)
			down.Store(false)
			err := p.FlushCosts(t.Context())
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			time.Sleep(10 * time.Minute)
		}
		sent := noted(f, &f.releases)
		if last := sent[len(sent)-1].req; !last.GetAmend() || last.GetActualCost() != 7 || last.GetOutcome() != admitv1.Outcome_OUTCOME_DEAD {
			t.Errorf("the last release is %v", last)
		}
	})
}

func TestMiddlewareDoesNotMarkAFailureAsDone(t *testing.T) {
	f := &fake{}
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		err := middleware.NewLimiter(c, middleware.WithFailOpen()).Do(t.Context(), work, func(context.Context, *client.Permit) error { return client.Throttled{} })
		if got := noted(f, &f.releases)[0].req; err != nil || got.GetOutcome() != admitv1.Outcome_OUTCOME_THROTTLED {
			t.Errorf("got %v, and released %v", err, got)
		}
	})
}

func TestACostWithoutEffectWarnsOnce(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for warning, state := range map[string]admitv1.PermitState{
		"a rate-only grant": admitv1.PermitState_PERMIT_STATE_SPENT,
		"ignored a meter":   admitv1.PermitState_PERMIT_STATE_LIVE,
	} {
		f := &fake{bucketIgnored: true}
		f.onAcquire = func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			p := permit("p", time.Minute)
			p.Pool, p.State = rand.Text(), state
			if state == admitv1.PermitState_PERMIT_STATE_SPENT {
				p.Token = ""
			}
			return granted(p), nil
		}
		f.onRelease = func(int, *admitv1.ReleaseRequest) (admitv1.LeaseResult, error) {
			return admitv1.LeaseResult_LEASE_RESULT_RELEASED, nil
		}
		inBubble(t, f, func(t *testing.T, c *client.Client) {
			var logged strings.Builder
			log.SetOutput(&logged)
			var p *client.Permit
			_ = c.Do(t.Context(), work, func(_ context.Context, granted *client.Permit) error {
				p = granted
				return nil
			})
			p.SetActualCost(500)
			p.SetActualCosts(client.Amounts{"typo": 1})
			err := p.FlushCosts(t.Context())
			if err != nil || strings.Count(logged.String(), warning) != 1 {
				t.Errorf("got %v and the log %q, want %q once", err, &logged, warning)
			}
		})
	}
}
