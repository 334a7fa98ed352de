package client_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/dev/bubble"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// transportRig is a client of a fake whose every Acquire takes 10 ms.
type transportRig struct {
	*testing.T
	client   *client.Client
	fake     *fake
	sessions *fakeSessions
	streams  atomic.Int32
}

type streamHandler func(r *transportRig, method string, stream grpc.ServerStream) error

func serveSession(r *transportRig, _ string, stream grpc.ServerStream) error {
	return r.sessions.Session(&grpc.GenericServerStream[admitv1.SessionRequest, admitv1.SessionResponse]{ServerStream: stream})
}

func withTransport(t *testing.T, handle streamHandler, opts []client.Option, test func(*transportRig)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fake{onAcquire: func(int, *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			time.Sleep(10 * time.Millisecond)
			return granted(permit("p", time.Minute)), nil
		}}
		r := &transportRig{T: t, fake: f, sessions: &fakeSessions{f: f}}
		n := newNode(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			r.streams.Add(1)
			method, _ := grpc.MethodFromServerStream(stream)
			return handle(r, method, stream)
		}))
		admitv1.RegisterAdmissionServiceServer(n.server, f)
		n.start()
		defer n.stop()
		r.client = dialled(t, "passthrough:///fake", map[string]*fakeNode{"fake": n}, opts...)
		defer r.client.Close()
		test(r)
	})
}

// burst makes n concurrent calls, and returns how many of them a session carried.
func (r *transportRig) burst(ctx context.Context, n int, w client.Work) (carried int) {
	r.Helper()
	count := func() int {
		r.sessions.mu.Lock()
		defer r.sessions.mu.Unlock()
		return len(r.sessions.timeouts)
	}
	before := count()
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			if d, err := r.client.Acquire(ctx, w); err != nil || d.Permit == nil {
				r.Errorf("got %+v, %v", d, err)
			}
		})
	}
	calls.Wait()
	return count() - before
}

var anyWork = client.Work{Pool: "email", Tenant: "acme"}

func TestOnlyConcurrentCallsShareAStreamByDefault(t *testing.T) {
	withTransport(t, serveSession, nil, func(r *transportRig) {
		if r.burst(r.Context(), 1, anyWork); r.streams.Load() != 0 {
			r.Error("a lone call opened a stream")
		}
		r.burst(r.Context(), 2, anyWork)
		if n := r.burst(r.Context(), 50, anyWork); n != 49 {
			r.Errorf("the session carried %d of 50 calls, want all but the first", n)
		}
		if n := r.burst(r.Context(), 1, anyWork); n != 0 {
			r.Error("a lone call went on the session")
		}
		if n := r.burst(metadata.AppendToOutgoingContext(r.Context(), "x-route", "a"), 50, anyWork); n != 0 {
			r.Errorf("%d calls lost their metadata", n)
		}
	})
}

func TestOptionsThatKeepCallsUnary(t *testing.T) {
	var seen atomic.Int32
	count := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		seen.Add(1)
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	for _, opt := range []client.Option{client.WithoutSession(), client.WithDialOptions(grpc.WithUnaryInterceptor(count))} {
		withTransport(t, serveSession, []client.Option{opt}, func(r *transportRig) {
			if r.burst(r.Context(), 20, anyWork)+r.burst(r.Context(), 20, anyWork) != 0 || r.streams.Load() != 0 {
				r.Error("a stream was opened")
			}
		})
	}
	if seen.Load() != 40 {
		t.Errorf("the interceptor saw %d of 40 calls", seen.Load())
	}
}

func TestNoCallNoticesThatSessionsAreUnsupported(t *testing.T) {
	refuse := func(code codes.Code) streamHandler {
		return func(*transportRig, string, grpc.ServerStream) error { return status.Error(code, "no") }
	}
	for name, handle := range map[string]streamHandler{
		"a proxy without the route": refuse(codes.Unimplemented),
		"a proxy that denies":       refuse(codes.PermissionDenied),
		"a proxy that buffers":      func(_ *transportRig, _ string, s grpc.ServerStream) error { <-s.Context().Done(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			withTransport(t, handle, nil, func(r *transportRig) {
				for range 40 {
					began := time.Now()
					if r.burst(r.Context(), 5, anyWork); time.Since(began) != 10*time.Millisecond {
						r.Fatalf("calls of 10 ms took %s", time.Since(began))
					}
					time.Sleep(time.Second)
				}
				if n := r.streams.Load(); n != 2 {
					r.Errorf("%d streams were tried in 40 s, want 2", n)
				}
			})
		})
	}
}

func TestWithSessionFallsBackToUnaryCalls(t *testing.T) {
	unimplemented := func(*transportRig, string, grpc.ServerStream) error { return status.Error(codes.Unimplemented, "") }
	withTransport(t, unimplemented, []client.Option{client.WithSession()}, func(r *transportRig) {
		for range 3 {
			r.burst(r.Context(), 5, anyWork)
		}
		if streams, calls := r.streams.Load(), len(noted(r.fake, &r.fake.acquires)); streams != 1 || calls != 15 {
			r.Errorf("%d streams and %d calls, want 1 and 15", streams, calls)
		}
	})
}

func TestCallsSurviveAProxyThatResetsStreams(t *testing.T) {
	reset := func(_ *transportRig, _ string, stream grpc.ServerStream) error {
		_ = stream.RecvMsg(&admitv1.SessionRequest{})
		_ = stream.SendMsg(&admitv1.SessionResponse{})
		_ = stream.RecvMsg(&admitv1.SessionRequest{})
		return status.Error(codes.Internal, "RST_STREAM")
	}
	withTransport(t, reset, nil, func(r *transportRig) {
		for range 5 {
			r.burst(r.Context(), 20, anyWork)
		}
		if n := len(noted(r.fake, &r.fake.acquires)); n != 100 {
			r.Errorf("the server saw %d of 100 calls", n)
		}
	})
}

func TestADefaultStreamIsReplacedBySizeAndAge(t *testing.T) {
	withTransport(t, serveSession, nil, func(r *transportRig) {
		r.burst(r.Context(), 2, anyWork)
		large := anyWork
		large.WorkerID = strings.Repeat("w", 10<<10)
		for range 10 { // 1.9 MB
			if n := r.burst(r.Context(), 20, large); n != 19 {
				r.Errorf("the session carried %d of 20 calls", n)
			}
		}
		bySize := r.streams.Load()
		time.Sleep(11 * time.Second)
		if r.burst(r.Context(), 5, anyWork); bySize != 4 || r.streams.Load() != 5 {
			r.Errorf("%d streams carried 1.9 MB, and %d more opened after 11 s", bySize, r.streams.Load()-bySize)
		}
	})
}

func TestWaitingCallsBeyondTheLimitStayOnSessions(t *testing.T) {
	withTransport(t, serveSession, nil, func(r *transportRig) {
		r.burst(r.Context(), 2, anyWork)
		waiting := anyWork
		waiting.MaxWait = time.Minute
		began := time.Now()
		if n := r.burst(r.Context(), 3100, waiting); n < 3097 || time.Since(began) != 30*time.Millisecond {
			r.Errorf("the session carried %d of 3,100 calls, which took %s", n, time.Since(began))
		}
	})
}

func TestWaitsOutliveSessions(t *testing.T) {
	var broken atomic.Bool
	handle := func(r *transportRig, method string, stream grpc.ServerStream) error {
		if broken.Load() {
			return status.Error(codes.Unavailable, "no")
		}
		return serveSession(r, method, stream)
	}
	withTransport(t, handle, nil, func(r *transportRig) {
		began := time.Now()
		r.fake.onAcquire = func(_ int, req *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			if time.Since(began) < 2*time.Minute {
				return stayQueued(req), nil
			}
			return granted(permit("p", time.Minute)), nil
		}
		time.AfterFunc(time.Second, func() { broken.Store(true) })
		r.burst(r.Context(), 300, client.Work{MaxWait: time.Hour})
	})
}

func TestAWaitWithoutRoomCollectsALostGrant(t *testing.T) {
	var broken atomic.Bool
	handle := func(r *transportRig, method string, stream grpc.ServerStream) error {
		if broken.Load() {
			return status.Error(codes.Unavailable, "no")
		}
		return serveSession(r, method, stream)
	}
	withTransport(t, handle, nil, func(r *transportRig) {
		// The slot belongs to a request without room, and the others wait until it is fetched.
		var holder atomic.Pointer[string]
		var fetched atomic.Bool
		began := time.Now()
		r.fake.onAcquire = func(_ int, req *admitv1.AcquireRequest) (*admitv1.Decision, error) {
			d := granted(permit("p", time.Minute))
			switch id := req.GetRequestId(); {
			case req.GetDryRun(): // the first looks come before the grant
				d.Replayed = time.Since(began) > 20*time.Second && holder.CompareAndSwap(nil, &id)
			case holder.Load() != nil && *holder.Load() == id:
				d.Replayed = true
				fetched.Store(true)
			case !fetched.Load():
				return stayQueued(req), nil
			}
			return d, nil
		}
		time.AfterFunc(time.Second, func() { broken.Store(true) })
		r.burst(r.Context(), 300, client.Work{MaxWait: time.Minute})
	})
}
