package limiter

import (
	"context"
	"sync"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
)

// Groups counts each credential's calls as if they shared one connection. An HTTP/1.1 connection carries one call at a
// time, so on its own it would always count as a light caller, which the Limiter does not reject.
type Groups struct {
	limiter *Limiter

	mu sync.Mutex
	// origins has only authenticated names, so the tokens file bounds it.
	origins map[string]*origin
}

// NewGroups returns groups with no calls in flight.
func (l *Limiter) NewGroups() *Groups { return &Groups{limiter: l, origins: map[string]*origin{}} }

// Enter admits or rejects a call, and replaces the context's peer. The caller passes the
// returned context to Leave.
func (g *Groups) Enter(ctx context.Context, credential, method string) (context.Context, error) {
	ctx, err := g.limiter.Enter(peer.NewContext(ctx, &peer.Peer{Addr: g.origin(credential)}), &tap.Info{FullMethodName: method})
	if t, ok := ctx.(*ticket); ok {
		t.handled.Store(true)
	}
	return ctx, err
}

func (g *Groups) origin(credential string) *origin {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.origins[credential] == nil {
		g.origins[credential] = &origin{}
	}
	return g.origins[credential]
}
