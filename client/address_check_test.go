package client_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func reports(st healthv1.HealthCheckResponse_ServingStatus, after time.Duration) func() healthv1.HealthCheckResponse_ServingStatus {
	return func() healthv1.HealthCheckResponse_ServingStatus {
		time.Sleep(after)
		return st
	}
}

func wantTwoClusters(t *testing.T, err error) {
	t.Helper()
	// The outbox relay would fail its rows for an error with a reason.
	st := status.Convert(err)
	if st.Code() != codes.FailedPrecondition || len(st.Details()) > 0 || !strings.Contains(st.Message(), first+" and "+second) {
		t.Errorf("got %v, want FAILED_PRECONDITION with both addresses and no details", err)
	}
}

func TestTwoClustersAreRefusedFromTheFirstCall(t *testing.T) {
	a, b := &fake{cluster: "a"}, &fake{cluster: "b"}
	inCluster(t, a, b, &fake{}, func(t *testing.T, cl *client.Client, nodes map[string]*fakeNode) {
		_, err := cl.Acquire(t.Context(), work)
		wantTwoClusters(t, err)
		_, err = cl.Cluster().ListMembers(t.Context(), &admitv1.ListMembersRequest{})
		wantTwoClusters(t, err)
		if n := asked(a, b); n != [3]int{} {
			t.Errorf("asked %v", n)
		}
		nodes[second].stop()
		time.Sleep(7 * time.Second)
		acquire(t, cl)
	})
}

func TestASlowSecondClusterStaysRefused(t *testing.T) {
	slow := &fake{cluster: "b", health: reports(healthv1.HealthCheckResponse_SERVING, 300*time.Millisecond)}
	inCluster(t, &fake{cluster: "a"}, slow, &fake{}, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
		acquire(t, cl)
		time.Sleep(time.Second)
		for range 120 {
			_, err := cl.Acquire(t.Context(), work)
			wantTwoClusters(t, err)
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func TestAddressesThatAreNoSecondCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		other *fake
		delay time.Duration
	}{
		"same cluster":    {&fake{cluster: "a"}, 0},
		"released server": {&fake{}, 0},
		"no leader":       {&fake{cluster: "b", health: reports(healthv1.HealthCheckResponse_NOT_SERVING, 0)}, 0},
		"frozen":          {&fake{cluster: "b", health: reports(healthv1.HealthCheckResponse_UNKNOWN, 0)}, 50 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, &fake{cluster: "a"}, tc.other, &fake{}, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
				tc.other.checks.Store(0)
				began := time.Now()
				for range 14 {
					acquire(t, cl)
					time.Sleep(time.Second)
				}
				if delay, checks := time.Since(began)-14*time.Second, tc.other.checks.Load(); delay != tc.delay || checks != 3 {
					t.Errorf("14 s of calls had a delay of %v and %d checks, want %v and 3", delay, checks, tc.delay)
				}
			})
		})
	}
}
