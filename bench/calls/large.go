package calls

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Event is something large that callers do, made ready. Its requests are encoded before and
// its answers decoded after it: what is timed beside it shares the process, and would else
// wait for that and blame the server.
type Event struct {
	// Happen has it happen, and Check says later whether it did as was meant.
	Happen, Check func(context.Context) error
}

// Nothing is the event that others are compared with.
func Nothing() Event {
	nothing := func(context.Context) error { return nil }
	return Event{nothing, nothing}
}

// Large makes events.
type Large struct {
	*clients
	// puts is how often the tenants were put: each time with another weight, since the
	// same once more would change nothing.
	puts int64
}

// NewLarge connects to a system. The caller closes it.
func NewLarge(at Target) (*Large, error) {
	c, err := dial(at())
	return &Large{clients: c}, err
}

// Wait has requests wait in line for the one permit of the pool Full, each for as long as
// that: so many calls of so many, evenly over a time.
func (l *Large) Wait(calls, inCall int, over, each time.Duration) (Event, error) {
	req, err := proto.Marshal(many(Full, inCall, durationpb.New(each), time.Second))
	answers := make([]encoded, calls)
	happen := func(ctx context.Context) error {
		failed, began := make([]error, calls), time.Now()
		var all sync.WaitGroup
		for i := range calls {
			all.Go(func() {
				time.Sleep(time.Until(began.Add(over * time.Duration(i) / time.Duration(calls))))
				answers[i], failed[i] = l.send(ctx, i, admitv1.AdmissionService_BatchAcquire_FullMethodName, req)
			})
		}
		all.Wait()
		return errors.Join(failed...)
	}
	return Event{happen, func(context.Context) error { return waited(answers, calls*inCall-1) }}, err
}

// waited returns an error unless the answers tell of so many waits at least.
func waited(answers []encoded, want int) error {
	got := 0
	for _, a := range answers {
		var resp admitv1.BatchAcquireResponse
		if err := proto.Unmarshal(a, &resp); err != nil {
			return err
		}
		for _, r := range resp.GetResults() {
			if r.GetResponse().GetDecided().GetWaitEnd() {
				got++
			}
		}
	}
	if got < want {
		return fmt.Errorf("%d requests waited, not %d", got, want)
	}
	return nil
}

// many asks for so many permits of a hundred tenants.
func many(pool string, permits int, wait *durationpb.Duration, ttl time.Duration) *admitv1.BatchAcquireRequest {
	req := &admitv1.BatchAcquireRequest{}
	for i := range permits {
		req.Requests = append(req.Requests, &admitv1.AcquireRequest{
			Pool: pool, Tenant: tenant(i), MaxWait: wait, Ttl: durationpb.New(ttl),
		})
	}
	return req
}

// Expire takes so many permits that all expire after that time, give or take a call's.
func (l *Large) Expire(ctx context.Context, permits int, after time.Duration) (Event, error) {
	end := time.Now().Add(after)
	var last *admitv1.Permit
	for range permits / mostInCall {
		resp, err := l.of(0).BatchAcquire(ctx, many(Wide, mostInCall, nil, time.Until(end)))
		if err != nil {
			return Event{}, fmt.Errorf("acquire many: %w", err)
		}
		for _, r := range resp.GetResults() {
			if last, err = granted(r.GetResponse()); err != nil {
				return Event{}, err
			}
		}
	}
	e := Nothing()
	e.Check = func(ctx context.Context) error {
		resp, err := l.of(0).Release(ctx, &admitv1.ReleaseRequest{Token: last.GetToken()})
		if err == nil && resp.GetResult() != admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST {
			err = fmt.Errorf("the last permit has not expired: %v", resp.GetResult())
		}
		return err
	}
	return e, nil
}

// PutTenants gives so many tenants a row, a thousand with each call, one call after the other.
func (l *Large) PutTenants(tenants int) (e Event, err error) {
	l.puts++
	reqs := make([]encoded, tenants/mostInCall)
	for call := range reqs {
		req := &admitv1.PutTenantsRequest{Pool: Rows}
		for i := range mostInCall {
			req.Rows = append(req.Rows, &admitv1.TenantPut{
				Tenant: &admitv1.Tenant{Id: fmt.Sprintf("tenant-%d", call*mostInCall+i), Weight: proto.Int64(l.puts)},
			})
		}
		if reqs[call], err = proto.Marshal(req); err != nil {
			return e, err
		}
	}
	e = Nothing()
	e.Happen = func(ctx context.Context) error {
		for _, req := range reqs {
			if _, err := l.send(ctx, 0, admitv1.PolicyService_PutTenants_FullMethodName, req); err != nil {
				return fmt.Errorf("put tenants: %w", err)
			}
		}
		return nil
	}
	return e, nil
}

func (l *Large) send(ctx context.Context, caller int, method string, req encoded) (answer encoded, err error) {
	err = l.conns[caller%len(l.conns)].Invoke(ctx, method, req, &answer, grpc.ForceCodecV2(preparing))
	return answer, err
}
