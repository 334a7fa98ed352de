package apitest

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/admitd/admit/internal/dev/bubble"
	"github.com/admitd/admit/internal/rpc/healthwatch"
	"github.com/admitd/admit/internal/saturation"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server"
)

// TestStopWaitsForNoGreeting stops a server while a connection has yet to say who it is.
func TestStopWaitsForNoGreeting(t *testing.T) {
	for name, test := range map[string]struct {
		says string
		stop time.Duration // how long calls may take to end
	}{
		"it says nothing":            {"", time.Minute},
		"it has begun to say it":     {"PRI * HT", 50 * time.Millisecond},
		"there is no time to listen": {"", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := server.New(NewStore(), server.Options{}, Discard(), prometheus.NewRegistry())
			if err != nil {
				t.Fatal(err)
			}
			l := bufconn.Listen(1 << 10)
			served := make(chan error, 1)
			go func() { served <- s.Serve(l) }()
			conn, err := l.DialContext(Soon(t))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write([]byte(test.says)); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(context.Background(), test.stop)
			defer cancel()
			stopped := make(chan struct{})
			go func() { s.Stop(ctx); close(stopped) }()
			select {
			case <-stopped:
			case <-time.After(ConnectTimeout / 2):
				t.Error("it waits")
				<-stopped
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
		})
	}
}

// TestServeAfterStop has a server stop before it begins to serve, as one may that is told
// to stop while it starts.
func TestServeAfterStop(t *testing.T) {
	s, err := server.New(NewStore(), server.Options{}, Discard(), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	s.Stop(Soon(t))
	l := bufconn.Listen(1 << 10)
	if err := s.Serve(l); err != nil {
		t.Error(err)
	}
	if _, err := l.Accept(); err == nil {
		t.Error("the listener is open")
	}
}

func TestLeakedConnectionsLockNoCallerOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := server.New(StoreWithPolicy(t), server.Options{}, Discard(), prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { s.Stop(Soon(t)) }()
		l := bufconn.Listen(1 << 16)
		limits := Succeeds(saturation.Watch(Discard(), prometheus.NewRegistry(), saturation.Connections))(t)
		go func() { _ = s.Serve(limits.Listener(l, saturation.Connections, 3)) }()
		dial := func() *grpc.ClientConn {
			c := Succeeds(grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) })))(t)
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		watcher, unused := dial(), dial()
		watch := Succeeds(admitv1.NewStatusServiceClient(watcher).WatchShedding(t.Context(), &admitv1.WatchSheddingRequest{Pool: "email"}))(t)
		Succeeds(watch.Recv())(t)
		unused.Connect()
		synctest.Wait()
		for range 5 {
			Succeeds(admitv1.NewStatusServiceClient(dial()).TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "email"}))(t)
			time.Sleep(2 * time.Second)
		}
		for range 4 { // as clients with WithShares do, these watch the node's health, and reconnect when they are closed
			defer healthwatch.Start(dial(), func(bool) {}).Close()
		}
		for range 5 {
			time.Sleep(2 * time.Second)
			Succeeds(admitv1.NewStatusServiceClient(dial()).TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "email"}))(t)
		}
		if watcher.GetState() != connectivity.Ready || unused.GetState() != connectivity.Idle {
			t.Errorf("the connection with a watch is %v, and the unused one %v", watcher.GetState(), unused.GetState())
		}
	})
}
