package proxy_test

import (
	"net"
	"net/http"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestARefusalOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	r := newRig(t, "buckets: [{name: calls, scope: TENANT, capacity: 1, refill: 1, period: 10m}]", ok).start("fail_open: true\ndecision_timeout: 1s\nmax_wait: 0s")
	r.want(r.post("a", "/", ""), http.StatusOK, "done")
	r.want(r.post("a", "/", ""), http.StatusTooManyRequests, "TENANT_RATE")
	r.node.Stop()
	r.want(r.post("a", "/", ""), http.StatusTooManyRequests, "TENANT_RATE")
	r.want(r.post("b", "/", ""), http.StatusOK, "done")
}

// overloadedWhile returns an address of the node that answers each Acquire with OVERLOADED while busy is set.
// It carries only unary calls.
func (r *rig) overloadedWhile(busy *atomic.Bool) string {
	overloaded, err := status.New(codes.ResourceExhausted, "busy").WithDetails(&errdetails.ErrorInfo{Reason: "OVERLOADED"})
	if err != nil {
		r.t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		switch path.Base(method) {
		case "Session":
			return status.Error(codes.Unimplemented, "no sessions")
		case "Acquire":
			if busy.Load() {
				return overloaded.Err()
			}
		}
		var req, resp emptypb.Empty // they keep every field as an unknown one
		if err := stream.RecvMsg(&req); err != nil {
			return err
		}
		if err := r.admit.Conn().Invoke(stream.Context(), method, &req, &resp); err != nil {
			return err
		}
		return stream.SendMsg(&resp)
	}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	go server.Serve(l)
	r.t.Cleanup(server.Stop)
	return l.Addr().String()
}

func TestAnOverloadedClusterDoesNotFailOpen(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]string{"with a permit": "/v1/messages", "free": "/v1/messages/count_tokens"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, "max_active: 1", ok)
			if _, err := r.admit.Policy().Pause(t.Context(), &admitv1.PauseRequest{Pool: "p", Target: &admitv1.PauseRequest_Tenant{Tenant: "a"}}); err != nil {
				t.Fatal(err)
			}
			var busy atomic.Bool
			r.cluster = r.overloadedWhile(&busy)
			r.start("provider: anthropic\nfail_open: true\ndecision_timeout: 1s\nmax_wait: 0s")
			busy.Store(true)
			time.AfterFunc(1500*time.Millisecond, func() { busy.Store(false) })
			r.want(r.post("a", url, `{"model": "m", "max_tokens": 1}`), http.StatusTooManyRequests, "PAUSED")
		})
	}
}
