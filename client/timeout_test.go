package client_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func hangs(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
	hold(context.Background(), time.Minute)
	return nil, refusal(codes.Unavailable, "NO_QUORUM", 0)
}

func TestTimeout(t *testing.T) {
	const timeout, maxWait = 250 * time.Millisecond, 5 * time.Second
	refuses := func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		return nil, refusal(codes.Unavailable, "NO_QUORUM", 0)
	}
	for name, tc := range map[string]struct {
		admit  *fake
		within time.Duration
		fails  bool
	}{
		"a silent node looks like a queue": {&fake{onAcquire: hangs}, maxWait + timeout, true},
		"errors do not":                    {&fake{onAcquire: refuses}, timeout, true},
		"the release continues by itself": {&fake{onRelease: func(int, *admitv1.ReleaseRequest) (admitv1.LeaseResult, error) {
			return 0, refusal(codes.Unavailable, "NO_QUORUM", 0)
		}}, timeout, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, tc.admit, func(t *testing.T, c *client.Client) {
				began, w := time.Now(), client.Work{Pool: "email", Tenant: "acme", MaxWait: maxWait, Timeout: timeout}
				err := c.TryDo(t.Context(), w, func(context.Context, *client.Permit) error { return nil })
				if took := time.Since(began); took > tc.within || (err != nil) != tc.fails {
					t.Errorf("returned %v after %v", err, took)
				}
				sent := len(noted(tc.admit, &tc.admit.releases))
				if time.Sleep(5 * time.Second); !tc.fails && len(noted(tc.admit, &tc.admit.releases)) == sent {
					t.Error("the release was given up")
				}
			})
		})
	}
}

func TestARetryAtTheDeadlineKeepsTheCause(t *testing.T) {
	for retryAfter, want := range map[time.Duration]codes.Code{950 * time.Millisecond: codes.Unavailable, 0: codes.DeadlineExceeded} {
		inBubble(t, &fake{onAcquire: func(n int, req *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			if n > 0 {
				return hangs(n, req)
			}
			return nil, refusal(codes.Unavailable, "NO_QUORUM", retryAfter)
		}}, func(t *testing.T, c *client.Client) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := c.Acquire(ctx, work); status.Code(err) != want {
				t.Errorf("with a retry after %v: got %v, want %v", retryAfter, err, want)
			}
		})
	}
}

// Three requests wait for the default timeout, and the rest of an outage costs nothing but a log line in 10 s.
func TestFailOpenByDefaultTimeout(t *testing.T) {
	inBubble(t, &fake{onAcquire: hangs}, func(t *testing.T, c *client.Client) {
		var log strings.Builder
		var stats middleware.Stats
		limit := middleware.HTTP(c, func(*http.Request) client.Work { return work },
			middleware.WithFailOpen(), middleware.WithStats(&stats), middleware.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
		var waited time.Duration
		for range 150 {
			began, resp := time.Now(), httptest.NewRecorder()
			limit(http.NotFoundHandler()).ServeHTTP(resp, httptest.NewRequest(http.MethodGet, "/", nil))
			if waited += time.Since(began); resp.Code != http.StatusNotFound {
				t.Fatalf("got %d, want the handler's 404", resp.Code)
			}
			time.Sleep(100 * time.Millisecond)
		}
		synctest.Wait() // a timer wrote the second line, and sleeping does not synchronize with it
		if lines := strings.Count(log.String(), "\n"); waited != 750*time.Millisecond || stats.FailedOpen() != 150 || lines != 2 {
			t.Errorf("waited %v, counted %d and logged:\n%s", waited, stats.FailedOpen(), &log)
		}
	})
}
