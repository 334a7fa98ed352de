package client_test

import (
	"context"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/dev/bubble"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	first, second, third = "n1:7420", "n2:7420", "n3:7420"
	told                 = first + ", " + second
)

// inCluster runs a test against three nodes, of which the client is told two.
func inCluster(t *testing.T, a, b, c *fake, test func(t *testing.T, cl *client.Client, nodes map[string]*fakeNode)) {
	t.Helper()
	for way, opts := range ways {
		t.Run(way, func(t *testing.T) { inClusterBy(t, opts, a, b, c, test) })
	}
}

func inClusterBy(
	t *testing.T, opts []client.Option, a, b, c *fake, test func(t *testing.T, cl *client.Client, nodes map[string]*fakeNode),
) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		nodes := map[string]*fakeNode{first: serve(a), second: serve(b), third: serve(c)}
		for _, n := range nodes {
			defer n.stop()
		}
		cl := dialled(t, told, nodes, opts...)
		cl.Conn().(*grpc.ClientConn).Connect()
		synctest.Wait() // else the first connection wins, whichever it is
		test(t, cl, nodes)
		if err := cl.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
}

func acquire(t *testing.T, c *client.Client) {
	t.Helper()
	if _, err := c.Acquire(t.Context(), work); err != nil {
		t.Error(err)
	}
	synctest.Wait()
}

// asked is how many Acquires each has seen.
func asked(fakes ...*fake) (n [3]int) {
	for i, f := range fakes {
		n[i] = len(noted(f, &f.acquires))
	}
	return n
}

func notLeader(addr string) error {
	st, err := status.New(codes.Unavailable, "as told").WithDetails(&errdetails.ErrorInfo{
		Reason: "NOT_LEADER", Domain: "admit", Metadata: map[string]string{"leader_addr": addr},
	})
	if err != nil {
		panic(err)
	}
	return st.Err()
}

func TestCallsFollowTheLeader(t *testing.T) {
	a, b, c := &fake{leader: third}, &fake{}, &fake{}
	inCluster(t, a, b, c, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
		acquire(t, cl)
		if n := asked(a, b, c); n != [3]int{1, 0, 0} {
			t.Fatalf("asked %v first", n)
		}
		for range 4 {
			acquire(t, cl)
		}
		// A session is left once the leader is connected, which may take another call.
		n, inSession := asked(a, b, c), strings.HasSuffix(t.Name(), "in_a_session")
		if n != [3]int{1, 0, 4} && (!inSession || n != [3]int{2, 0, 3}) {
			t.Errorf("asked %v", n)
		}
	})
}

func TestARefusalNamesTheLeader(t *testing.T) {
	refuse := func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) { return nil, notLeader(third) }
	a, b, c := &fake{onAcquire: refuse}, &fake{onAcquire: refuse}, &fake{}
	inCluster(t, a, b, c, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
		acquire(t, cl)
		if n := asked(a, b, c); n[0]+n[1] > 2 || n[2] != 1 {
			t.Errorf("asked %v", n)
		}
		ids := map[string]bool{}
		for _, f := range []*fake{a, b, c} {
			for _, call := range noted(f, &f.acquires) {
				ids[call.req.GetRequestId()] = true
			}
		}
		if len(ids) != 1 {
			t.Errorf("sent the call under %d ids", len(ids))
		}
	})
}

func TestAnotherNodeTakesOver(t *testing.T) {
	a, b, c := &fake{}, &fake{}, &fake{}
	inCluster(t, a, b, c, func(t *testing.T, cl *client.Client, nodes map[string]*fakeNode) {
		acquire(t, cl)
		if asked(a, b, c) != [3]int{1, 0, 0} {
			t.Fatalf("asked %v first", asked(a, b, c))
		}
		nodes[first].stop()
		began := time.Now()
		acquire(t, cl)
		if took := time.Since(began); asked(a, b, c)[1] != 1 || took > time.Second {
			t.Errorf("asked %v after %v", asked(a, b, c), took)
		}
	})
}

// One that hangs and does not break off is left, and its call sent to another under
// the same id.
func TestASilentNodeIsLeft(t *testing.T) {
	a := &fake{onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		hold(context.Background(), time.Minute)
		return nil, nil
	}}
	b, c := &fake{}, &fake{}
	inCluster(t, a, b, c, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
		began := time.Now()
		acquire(t, cl)
		if took := time.Since(began); took < time.Second || took > 4*time.Second {
			t.Errorf("took %v", took)
		}
		if n := asked(a, b, c); n != [3]int{1, 1, 0} ||
			noted(a, &a.acquires)[0].req.GetRequestId() != noted(b, &b.acquires)[0].req.GetRequestId() {
			t.Errorf("asked %v", n)
		}
	})
}

// A poll that breaks off goes on elsewhere under the same id, for what is left of it.
func TestAPollGoesOnElsewhere(t *testing.T) {
	a := &fake{onNextDue: func(ctx context.Context, _ int, _ *admitv1.NextDueRequest) ([]*admitv1.Claim, error) {
		hold(ctx, 6*time.Second)
		return nil, refusal(codes.Unavailable, "NO_QUORUM", 0)
	}}
	b := &fake{onNextDue: func(context.Context, int, *admitv1.NextDueRequest) ([]*admitv1.Claim, error) {
		return []*admitv1.Claim{{Permit: permit("p", time.Minute), Key: "k"}}, nil
	}}
	inCluster(t, a, b, &fake{}, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
		ctx, cancel := context.WithCancel(t.Context())
		w := &client.Worker{Client: cl, Pool: "p", Handler: func(context.Context, *client.Claim) error { cancel(); return nil }}
		if err := w.Run(ctx); err != nil {
			t.Fatal(err)
		}
		before, after := noted(a, &a.polls), noted(b, &b.polls)
		if len(before) != 1 || len(after) != 1 || before[0].req.GetRequestId() != after[0].req.GetRequestId() {
			t.Fatalf("polled %v and %v", before, after)
		}
		if left := after[0].req.GetMaxWait().AsDuration(); left > 4*time.Second || left < 3*time.Second {
			t.Errorf("waits for %v more, want the rest of 10s", left)
		}
	})
}

func TestOtherTargetsAreDialledAsTheyAre(t *testing.T) {
	for _, target := range []string{"passthrough:///x", "unix:/run/admit.sock", "dns:///admit:7420", "admit"} {
		c, err := client.Dial(target)
		if err != nil {
			t.Errorf("%s: %v", target, err)
			continue
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// What docs/guides/grpc.md gives plain gRPC sends again what may be sent again.
func TestTheDocumentedServiceConfig(t *testing.T) {
	docs, err := os.ReadFile("../docs/guides/grpc.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(docs), "```json\n")
	config, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("there is none")
	}
	bubble.Test(t, func(t *testing.T) {
		var tries atomic.Int32
		n := newNode(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			tries.Add(1)
			if err := stream.RecvMsg(&emptypb.Empty{}); err != nil { // else a refusal may overtake the request
				return err
			}
			return refusal(codes.Unavailable, "NO_QUORUM", 0)
		}))
		n.start()
		defer n.stop()
		conn, err := grpc.NewClient("passthrough:///x", grpc.WithDefaultServiceConfig(config),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return n.listener.DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, service := range []grpc.ServiceDesc{admitv1.AdmissionService_ServiceDesc, admitv1.DueWorkService_ServiceDesc} {
			for _, m := range service.Methods {
				want := int32(5)
				if m.MethodName == "Redrive" || m.MethodName == "PurgeDead" || m.MethodName == "CancelEntries" || m.MethodName == "RunNow" || m.MethodName == "RunEntriesNow" {
					want = 1
				}
				err := conn.Invoke(t.Context(), "/"+service.ServiceName+"/"+m.MethodName, &emptypb.Empty{}, &emptypb.Empty{})
				if got := tries.Swap(0); got != want || status.Code(err) != codes.Unavailable {
					t.Errorf("%s is sent %d times, want %d; %v", m.MethodName, got, want, err)
				}
			}
		}
	})
}

// healthOf answers health checks with a status, or not at all if that is UNKNOWN.
type healthOf struct {
	healthv1.UnimplementedHealthServer
	f *fake
}

func (h healthOf) Check(ctx context.Context, _ *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	h.f.checks.Add(1)
	if h.f.cluster != "" {
		_ = grpc.SetTrailer(ctx, metadata.Pairs("admit-cluster", h.f.cluster))
	}
	if h.f.health == nil {
		return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
	}
	st := h.f.health()
	if st == healthv1.HealthCheckResponse_UNKNOWN {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &healthv1.HealthCheckResponse{Status: st}, nil
}

// A queued call leaves a leader that freezes or is cut off within two election timeouts, and stays on a healthy one.
func TestAQueuedCallLeavesAFailedLeader(t *testing.T) {
	const failsAfter, electionTimeout = 10*time.Second + 501*time.Millisecond, time.Second
	for _, failure := range []healthv1.HealthCheckResponse_ServingStatus{healthv1.HealthCheckResponse_UNKNOWN, healthv1.HealthCheckResponse_NOT_SERVING} {
		a, b, c := &fake{}, &fake{}, &fake{}
		a.onAcquire = func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			hold(context.Background(), time.Minute)
			return nil, nil
		}
		a.health = func() healthv1.HealthCheckResponse_ServingStatus {
			if time.Since(a.began) < failsAfter {
				return healthv1.HealthCheckResponse_SERVING
			}
			return failure
		}
		inCluster(t, a, b, c, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
			a.checks.Store(0)
			var calls sync.WaitGroup
			for range 5 {
				calls.Go(func() {
					if _, err := cl.Acquire(t.Context(), client.Work{Pool: "email", Tenant: "acme", MaxWait: 50 * time.Second}); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
			if took := time.Since(a.began) - failsAfter; took < 0 || took > 2*electionTimeout || asked(a, b, c) != [3]int{5, 5, 0} {
				t.Errorf("%v: asked %v, and recovered after %v", failure, asked(a, b, c), took)
			}
			if n := a.checks.Load(); n > 15 {
				t.Errorf("%d health checks in 12 s, want at most one a second, one on a new connection and two of the address list", n)
			}
		})
	}
}

// The call that opens a session is queued before the session has a node.
func TestAQueuedCallLeavesAFailedNodeThatNoLongerLeads(t *testing.T) {
	const failsAfter = 10 * time.Second
	a, b, c := &fake{leader: second}, &fake{}, &fake{}
	a.onAcquire = func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
		if r.GetMaxWait() != nil {
			hold(context.Background(), time.Minute)
		}
		return granted(permit("p", time.Minute)), nil
	}
	a.health = func() healthv1.HealthCheckResponse_ServingStatus {
		if time.Since(a.began) < failsAfter {
			return healthv1.HealthCheckResponse_SERVING
		}
		return healthv1.HealthCheckResponse_UNKNOWN
	}
	inCluster(t, a, b, c, func(t *testing.T, cl *client.Client, _ map[string]*fakeNode) {
		time.AfterFunc(time.Second, func() { _, _ = cl.Acquire(t.Context(), work) }) // its response names the leader
		_, err := cl.Acquire(t.Context(), client.Work{Pool: "email", Tenant: "acme", MaxWait: 50 * time.Second})
		if took := time.Since(a.began) - failsAfter; err != nil || took < 0 || took > 2*time.Second {
			t.Errorf("recovered after %v: %v", took, err)
		}
	})
}
