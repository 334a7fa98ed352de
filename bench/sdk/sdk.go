// Package sdk calls admit through the Go SDK, as an application does. Package calls
// sends the same requests through the generated stubs.
package sdk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/system"
	"github.com/admitd/admit/client"
)

// tenants are assigned to the callers in turn, as in package calls.
var tenants = func() (names [100]string) {
	for i := range names {
		names[i] = fmt.Sprintf("tenant-%03d", i)
	}
	return names
}()

// Call makes one SDK call for a tenant and returns the number of requests that it stands for.
type Call func(ctx context.Context, c *client.Client, tenant string) (requests int, err error)

// Take takes one token from each bucket of a pool.
func Take(pool string) Call {
	return func(ctx context.Context, c *client.Client, tenant string) (int, error) {
		return 1, c.Take(ctx, client.Work{Pool: pool, Tenant: tenant})
	}
}

// Do runs an empty function under a permit. It counts as two requests: Acquire and Release.
func Do(ctx context.Context, c *client.Client, tenant string) (int, error) {
	return 2, c.Do(ctx, client.Work{Pool: calls.Wide, Tenant: tenant}, func(context.Context, *client.Permit) error { return nil })
}

// Callers opens callers that share one client and stand for 100 tenants.
func Callers(at calls.Target, call Call, opts ...client.Option) system.Open {
	return Clients(at, 1, call, opts...)
}

// Clients opens callers that are spread over n clients, as over n processes.
func Clients(at calls.Target, n int, call Call, opts ...client.Option) system.Open {
	return func(ctx context.Context, callers int) (system.Operation, error) {
		o := &operation{call: call}
		for range n {
			c, err := client.Dial(at(), opts...)
			if err != nil {
				return nil, errors.Join(err, o.Close())
			}
			o.clients = append(o.clients, c)
		}
		if err := o.connect(ctx, callers); err != nil {
			return nil, errors.Join(fmt.Errorf("make the first calls: %w", err), o.Close())
		}
		return o, nil
	}
}

type operation struct {
	clients []*client.Client
	call    Call
}

// connect makes concurrent calls, so that connections and streams are open before a round starts.
func (o *operation) connect(ctx context.Context, callers int) error {
	failed := make([]error, min(callers, 256))
	var all sync.WaitGroup
	for i := range failed {
		all.Go(func() { _, failed[i] = o.Do(ctx, i) })
	}
	all.Wait()
	return cmp.Or(failed...)
}

func (o *operation) Do(ctx context.Context, caller int) (int, error) {
	return o.call(ctx, o.clients[caller%len(o.clients)], tenants[caller%len(tenants)])
}

func (o *operation) Close() error {
	var all error
	for _, c := range o.clients {
		all = errors.Join(all, c.Close())
	}
	return all
}
