package failover

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
)

// ReadFromServing returns dial options that send each read to a node whose health check passes, if addr lists several.
// They are for callers of the generated stubs, whose calls no HealthChecker moves. A write needs none, since a node
// forwards it even while it replays its log. A read waits for that replay. isRead is given a full method name.
func ReadFromServing(addr string, isRead func(method string) bool) []grpc.DialOption {
	nodes := NodesOf(addr)
	if nodes == nil || len(nodes.addrs) < 2 {
		return nil
	}
	s := &servingNode{addrs: nodes.addrs, isRead: isRead}
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, resp any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return invoke(s.route(ctx, cc, method), method, req, resp, cc, opts...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			return open(s.route(ctx, cc, method), desc, cc, method, opts...)
		}),
	}
}

// servingNode remembers the result of a check for probeInterval, so that a list's pages share one.
type servingNode struct {
	addrs  []string
	isRead func(method string) bool

	mu sync.Mutex
	// addr is "" if no node was serving. The read then goes where any call would, and reports that node's error.
	addr    string
	expires time.Time
}

func (s *servingNode) route(ctx context.Context, cc *grpc.ClientConn, method string) context.Context {
	if !s.isRead(method) || ctx.Value(pinnedKey{}) != nil {
		return ctx
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().After(s.expires) {
		s.addr = firstServing(ctx, healthv1.NewHealthClient(cc), s.addrs)
		s.expires = time.Now().Add(probeInterval)
	}
	if s.addr == "" {
		return ctx
	}
	return context.WithValue(ctx, pinnedKey{}, pin{addr: s.addr})
}

// firstServing checks all nodes at once. It returns the first to report that it is serving, or "".
func firstServing(ctx context.Context, stub healthv1.HealthClient, addrs []string) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	serving := make(chan string, len(addrs))
	for _, addr := range addrs {
		go func() {
			if resp, _ := stub.Check(Pin(ctx, addr), &healthv1.HealthCheckRequest{}); resp.GetStatus() != healthv1.HealthCheckResponse_SERVING {
				addr = ""
			}
			serving <- addr
		}()
	}
	for range addrs {
		if addr := <-serving; addr != "" {
			return addr
		}
	}
	return ""
}
