package conformance

import (
	"context"
	"net"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var errConnectionLost = status.Error(codes.Unavailable, "connection lost")

// proxy forwards unary calls to a real node, and can delay or lose them. Its maps are
// keyed by method name; a batch method counts as the single one, and a dry run as DryRun.
type proxy struct {
	addr     string
	upstream *grpc.ClientConn
	seen     sync.Map
	blocked  sync.Map // requests are discarded without a response
	holds    sync.Map
}

// heldResponse is a response that the node has sent and the SDK has not received.
type heldResponse struct {
	arrived chan struct{}
	verdict chan error
}

func (h *heldResponse) deliver() { h.verdict <- nil }
func (h *heldResponse) drop()    { h.verdict <- errConnectionLost }

func (h *heldResponse) await(t *testing.T) {
	t.Helper()
	select {
	case <-h.arrived:
	case <-time.After(hangLimit):
		t.Fatal("the expected response never reached the proxy")
	}
}

func startProxy(t *testing.T, node string) *proxy {
	p := &proxy{upstream: dialGRPC(t, node)}
	p.addr = serveGRPC(t, grpc.NewServer(grpc.UnknownServiceHandler(p.handle),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true})))
	return p
}

// holdNext holds the next successful response of a method.
func (p *proxy) holdNext(method string) *heldResponse {
	h := &heldResponse{make(chan struct{}), make(chan error, 1)}
	p.holds.Store(method, h)
	return h
}

func (p *proxy) handle(_ any, stream grpc.ServerStream) error {
	ctx := stream.Context()
	fullMethod, _ := grpc.Method(ctx)
	method := strings.TrimPrefix(path.Base(fullMethod), "Batch")
	var req, resp emptypb.Empty // unknown fields are preserved
	if err := stream.RecvMsg(&req); err != nil {
		return err
	}
	if isDryRun(path.Base(fullMethod), req.ProtoReflect().GetUnknown()) {
		method = "DryRun"
	}
	if method != "DryRun" || path.Base(fullMethod) == "Acquire" { // a batch looks for lost grants, and is no probe
		p.seen.Store(method, true)
	}
	if _, blocked := p.blocked.Load(method); blocked {
		<-ctx.Done()
		return ctx.Err()
	}
	if err := p.upstream.Invoke(ctx, fullMethod, &req, &resp); err != nil {
		return err
	}
	if h, held := p.holds.LoadAndDelete(method); held {
		if err := h.(*heldResponse).wait(ctx); err != nil {
			return err
		}
	}
	return stream.SendMsg(&resp)
}

func isDryRun(method string, request []byte) bool {
	if batch := new(admitv1.BatchAcquireRequest); method == "BatchAcquire" {
		return proto.Unmarshal(request, batch) == nil && len(batch.GetRequests()) > 0 && batch.GetRequests()[0].GetDryRun()
	}
	acquire := new(admitv1.AcquireRequest)
	return method == "Acquire" && proto.Unmarshal(request, acquire) == nil && acquire.GetDryRun()
}

func (h *heldResponse) wait(ctx context.Context) error {
	close(h.arrived)
	select {
	case err := <-h.verdict:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func serveGRPC(t *testing.T, server *grpc.Server) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

func dialGRPC(t *testing.T, addr string) *grpc.ClientConn {
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}
