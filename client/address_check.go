package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/failover"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	clusterTrailer = "admit-cluster"

	addressCheckInterval = 5 * time.Second
	addressCheckTimeout  = time.Second
	// addressCheckGrace is how long the first call waits for the other nodes once one has responded.
	addressCheckGrace = 50 * time.Millisecond
)

// addressCheck refuses calls while two of a client's addresses serve different clusters (see
// docs/reference/sdk.md). Each round asks every address for its cluster ID. No ID is kept between rounds,
// because a restore changes it. A nil addressCheck refuses nothing.
type addressCheck struct {
	addrs  []string
	client *lifetime
	stub   healthv1.HealthClient

	// fresh is set from the start of a round of checks until the next round is due.
	fresh    atomic.Bool
	conflict atomic.Pointer[status.Status]
	// firstWait ends when calls no longer wait for the first round.
	firstWait *lifetime

	starting sync.Mutex // orders the start of a round and close
	running  sync.WaitGroup
}

func newAddressCheck(nodes *failover.Nodes, client *lifetime) *addressCheck {
	if nodes == nil || len(nodes.Addrs()) < 2 {
		return nil
	}
	return &addressCheck{addrs: nodes.Addrs(), client: client, firstWait: newLifetime()}
}

// dialOptions returns the interceptors that apply the check, so that it covers the generated stubs too.
func (a *addressCheck) dialOptions() []grpc.DialOption {
	if a == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(a.unary), grpc.WithChainStreamInterceptor(a.stream)}
}

func (a *addressCheck) unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if err := a.verifyMethod(ctx, method); err != nil {
		return err
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}

func (a *addressCheck) stream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	if err := a.verifyMethod(ctx, method); err != nil {
		return nil, err
	}
	return open(ctx, desc, cc, method, opts...)
}

func (a *addressCheck) verifyMethod(ctx context.Context, method string) error {
	switch method {
	case admitv1.AdmissionService_Renew_FullMethodName, admitv1.AdmissionService_Release_FullMethodName, admitv1.AdmissionService_BatchRelease_FullMethodName:
		return nil // running work may finish
	case healthv1.Health_Check_FullMethodName, healthv1.Health_Watch_FullMethodName:
		return nil // a sidecar would mistake a refusal for an outage, and grant from its fallback
	case admitv1.SessionService_Session_FullMethodName:
		return nil // a session verifies each Acquire
	}
	return a.verify(&call{caller: ctx})
}

// verify returns an error if the call must not be sent. It starts a round if one is due.
func (a *addressCheck) verify(rpc *call) error {
	if a == nil {
		return nil
	}
	if !a.fresh.Load() {
		a.start()
	}
	if a.firstWait.Err() == nil {
		select {
		case <-a.firstWait.Done():
		case <-a.client.Done():
		case <-rpc.attemptContext().Done():
			return status.FromContextError(rpc.attemptContext().Err()).Err()
		}
	}
	return a.conflict.Load().Err()
}

func (a *addressCheck) start() {
	a.starting.Lock()
	defer a.starting.Unlock()
	if a.client.Err() == nil && !a.fresh.Swap(true) {
		a.running.Go(a.run)
	}
}

// run compares the addresses, and repeats that for as long as they conflict. Otherwise an idle client's next
// call could be refused for a conflict that is over.
func (a *addressCheck) run() {
	defer a.fresh.Store(false)
	for {
		a.conflict.Store(a.compare())
		a.firstWait.end()
		if sleep(a.client, addressCheckInterval) != nil || a.conflict.Load() == nil {
			return
		}
	}
}

// identity is a node's response to the check. cluster is its cluster ID, which is empty if the node is not
// serving.
type identity struct {
	addr, cluster string
	responded     bool
}

// compare runs one round, and returns the first conflict or nil.
func (a *addressCheck) compare() *status.Status {
	ctx, cancel := context.WithTimeout(a.client, addressCheckTimeout)
	defer cancel()
	nodes := make(chan identity, len(a.addrs))
	for _, addr := range a.addrs {
		a.running.Go(func() { nodes <- a.identify(ctx, addr) })
	}
	var known identity
	for range a.addrs {
		node := <-nodes
		if node.responded {
			defer time.AfterFunc(addressCheckGrace, a.firstWait.end).Stop()
		}
		if known.cluster == "" {
			known = node
		} else if node.cluster != "" && node.cluster != known.cluster {
			// The status has no ErrorInfo reason. With one, the outbox relay would treat the rows that it is sending
			// as rejected.
			return status.Newf(codes.FailedPrecondition, "%s and %s belong to different clusters; list the nodes of only one cluster",
				min(known.addr, node.addr), max(known.addr, node.addr))
		}
	}
	return nil
}

func (a *addressCheck) identify(ctx context.Context, addr string) identity {
	var trailer metadata.MD
	ctx = failover.Pin(ctx, addr)
	resp, err := a.stub.Check(ctx, &healthv1.HealthCheckRequest{}, grpc.Trailer(&trailer))
	node := identity{addr: addr, responded: err == nil}
	if id := trailer.Get(clusterTrailer); len(id) == 1 && resp.GetStatus() == healthv1.HealthCheckResponse_SERVING {
		node.cluster = id[0]
	}
	return node
}

// close waits for the running round to end. The client's lifetime must have ended.
func (a *addressCheck) close() {
	if a != nil {
		a.starting.Lock()
		defer a.starting.Unlock()
		a.running.Wait()
	}
}
