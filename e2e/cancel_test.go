package e2e

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Callers give up at any moment of an Acquire, including between its grant and the response.
func TestCancelledAcquiresHoldNoSlot(t *testing.T) {
	t.Parallel()
	const callers = 8
	cancelled := func(after time.Duration) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(background)
		time.AfterFunc(after, cancel)
		return ctx, cancel
	}
	timedOut := func(after time.Duration) (context.Context, context.CancelFunc) {
		return context.WithTimeout(background, after)
	}
	for name, c := range map[string]struct {
		slots   int64
		maxWait time.Duration
		end     func(time.Duration) (context.Context, context.CancelFunc)
		options []client.Option
	}{
		"cancelled":          {100, 0, cancelled, nil},
		"timed out":          {100, 0, timedOut, nil},
		"cancelled in queue": {3, time.Minute, cancelled, nil},
		"unary and in queue": {3, time.Minute, cancelled, []client.Option{client.WithoutSession()}},
	} {
		t.Run(name, func(t *testing.T) {
			node := harness.StartNode(t, harness.Folder(t))
			policy := &admitv1.Policy{Pools: []*admitv1.Pool{{Name: "p", MaxActive: &c.slots}}}
			if _, err := node.Dial().Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: policy}); err != nil {
				t.Fatal(err)
			}
			api, err := client.Dial(node.Addr(), c.options...)
			if err != nil {
				t.Fatal(err)
			}
			defer api.Close()
			work := client.Work{Pool: "p", Tenant: shop, TTL: time.Hour, MaxWait: c.maxWait}
			var running sync.WaitGroup
			for caller := range uint64(callers) {
				running.Go(func() {
					random := rand.New(rand.NewPCG(caller, 0))
					for range 50 {
						ctx, cancel := c.end(time.Duration(random.Int64N(int64(10 * time.Millisecond))))
						_ = api.TryDo(ctx, work, func(context.Context, *client.Permit) error { return nil })
						cancel()
					}
				})
			}
			running.Wait()

			work.MaxWait = time.Minute
			for held := range c.slots {
				if d, err := api.Acquire(background, work); err != nil || d.Permit == nil {
					t.Fatalf("only %d of %d slots are free: %v, %v", held, c.slots, d.Shed, err)
				}
			}
		})
	}
}

// The caller may repeat its own request ID to get the permit, so the client must leave that alone.
func TestCancelledAcquireKeepsThePermitOfACallersID(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, harness.Folder(t))
	policy := &admitv1.Policy{Pools: []*admitv1.Pool{{Name: "p"}}}
	if _, err := node.Dial().Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: policy}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	loseResponse := func(callCtx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if err := invoke(callCtx, method, req, reply, conn, opts...); err != nil || ctx.Err() != nil {
			return err
		}
		cancel()
		return status.FromContextError(ctx.Err()).Err()
	}
	api, err := client.Dial(node.Addr(), client.WithDialOptions(grpc.WithUnaryInterceptor(loseResponse)))
	if err != nil {
		t.Fatal(err)
	}
	work := client.Work{Pool: "p", Tenant: shop, RequestID: "order-17"}
	if _, err := api.Acquire(ctx, work); status.Code(err) != codes.Canceled {
		t.Fatalf("got %v, want the cancellation", err)
	}
	api.Close()
	d, err := node.Dial().Acquire(background, work)
	if err != nil || !d.Replayed || d.Permit.State != admitv1.PermitState_PERMIT_STATE_LIVE {
		t.Errorf("got %+v, %v, want the live permit of the first call", d, err)
	}
}
