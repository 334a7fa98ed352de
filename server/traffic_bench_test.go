package server

import (
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/internal/rpc/clientcodec"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/traffic"
)

// BenchmarkTrafficCost compares refusal throughput with and without counting, on a real
// store over loopback. An iteration is a pair of rounds, one of each kind, and "ratio" is
// the median over the pairs. The callers run in this process, so decoding rows counts too.
func BenchmarkTrafficCost(b *testing.B) {
	for _, c := range []struct {
		name    string
		refuse  refuser
		calls   int
		tenants int64
	}{
		{"unary", refuseUnary, 1024, 100},
		{"unary-new-tenants", refuseUnary, 4096, 1 << 62},
		{"session", refuseInSession, 4096, 100},
	} {
		b.Run(c.name, func(b *testing.B) {
			counter, conn := startFullPool(b)
			var serial atomic.Int64
			next := func() *admitv1.AcquireRequest {
				return &admitv1.AcquireRequest{Pool: "full", Tenant: "tenant-" + strconv.FormatInt(serial.Add(1)%c.tenants, 10)}
			}
			// A recorder without pools counts nothing and returns no rows.
			on, off := counter.recorder, newTrafficCounter(counter.store).recorder
			round := func(counting bool) float64 {
				if counter.recorder = off; counting {
					counter.recorder = on
				}
				start := time.Now()
				c.refuse(b, conn, c.calls, next, func(r *admitv1.AcquireResponse) {
					if r.GetDecision().GetShed() == nil || r.GetShedding().GetTraffic() != nil && !counting {
						b.Errorf("counting is %v, got %v", counting, r)
					}
				})
				return time.Since(start).Seconds()
			}
			var ratios, rates []float64
			for b.Loop() {
				var with, without float64
				if len(ratios)%2 == 0 {
					with, without = round(true), round(false)
				} else {
					without, with = round(false), round(true)
				}
				ratios, rates = append(ratios, without/with), append(rates, float64(c.calls)/with)
			}
			if on.Report("full", traffic.Query{}).GetLastMinute().GetRefused() == 0 {
				b.Fatal("nothing was counted")
			}
			slices.Sort(ratios)
			slices.Sort(rates)
			b.ReportMetric(ratios[len(ratios)/2], "ratio")
			b.ReportMetric(rates[len(rates)/2], "refusals/s")
		})
	}
}

type refuser func(b *testing.B, conn *grpc.ClientConn, calls int, next func() *admitv1.AcquireRequest, check func(*admitv1.AcquireResponse))

const benchCallers = 64

func refuseUnary(b *testing.B, conn *grpc.ClientConn, calls int, next func() *admitv1.AcquireRequest, check func(*admitv1.AcquireResponse)) {
	stub := admitv1.NewAdmissionServiceClient(conn)
	var callers sync.WaitGroup
	for range benchCallers {
		callers.Go(func() {
			for range calls / benchCallers {
				resp, err := stub.Acquire(b.Context(), next())
				if err != nil {
					b.Error(err)
					return
				}
				check(resp)
			}
		})
	}
	callers.Wait()
}

func refuseInSession(b *testing.B, conn *grpc.ClientConn, calls int, next func() *admitv1.AcquireRequest, check func(*admitv1.AcquireResponse)) {
	stream, err := admitv1.NewSessionServiceClient(conn).Session(b.Context())
	for sent := 0; sent < calls && err == nil; {
		req := &admitv1.SessionRequest{}
		for range benchCallers {
			sent++
			c := apitest.Call(next())
			c.Id = uint64(sent)
			req.Calls = append(req.Calls, c)
		}
		err = stream.Send(req)
		for open := benchCallers; open > 0 && err == nil; {
			var resp *admitv1.SessionResponse
			resp, err = stream.Recv()
			for _, a := range resp.GetAnswers() {
				check(a.GetAcquire())
				open--
			}
		}
	}
	if err == nil {
		err = stream.CloseSend()
	}
	if err != nil {
		b.Fatal(err)
	}
}

// startFullPool serves a pool whose only slot is taken.
func startFullPool(b *testing.B) (*trafficCounter, *grpc.ClientConn) {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	reg := prometheus.NewRegistry()
	store, err := raftstore.Open(raftstore.Config{Dir: b.TempDir()}, apitest.Discard(), reg, clock.System())
	must(err)
	b.Cleanup(func() { must(store.Close()) })
	for changed := store.ReadyChanged(); !store.Ready(); changed = store.ReadyChanged() {
		<-changed
	}
	for _, op := range []admission.Op{
		admission.ApplyPolicy{ExpectedRevision: admission.AnyRevision, Policy: admission.Policy{Pools: []admission.PoolPolicy{{Name: "full", MaxActive: 1}}}},
		&admission.Acquire{Pool: "full", Tenant: "holder", Cost: 1, TTL: time.Hour},
	} {
		_, err = store.Do(b.Context(), raftstore.Request{Op: op})
		must(err)
	}
	server, err := New(store, Options{}, apitest.Discard(), reg)
	must(err)
	counter := server.router.traffic
	counter.configure()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	go func() { _ = server.Serve(l) }() // until the server stops
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(clientcodec.New())))
	must(err)
	b.Cleanup(func() {
		must(conn.Close())
		server.Stop(b.Context())
	})
	return counter, conn
}
