package apitest

import (
	"crypto/tls"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server"
)

// fakeGuard knows one token.
type fakeGuard string

func (g fakeGuard) Identify(_ *tls.ConnectionState, token string) (server.Identity, bool) {
	return server.Identity{Name: "ann"}, token == string(g)
}

func TestWhoIsNotKnownIsTurnedAway(t *testing.T) {
	store := NewStore()
	h := startWith(t, store, server.Options{Guard: fakeGuard("secret")}, insecure.NewCredentials())
	for _, c := range []struct {
		name    string
		headers []string
		known   bool
	}{
		{"no token", nil, false},
		{"another token", []string{"Bearer other"}, false},
		{"an empty token", []string{"Bearer "}, false},
		{"another scheme", []string{"Basic secret"}, false},
		{"no scheme", []string{"secret"}, false},
		{"two headers", []string{"Bearer secret", "Bearer secret"}, false},
		{"the token", []string{"Bearer secret"}, true},
		{"a scheme in lower case", []string{"bearer secret"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx := Soon(t)
			for _, v := range c.headers {
				ctx = metadata.AppendToOutgoingContext(ctx, "authorization", v)
			}
			before := len(store.seen)
			_, err := h.Renew(ctx, &admitv1.RenewRequest{Tokens: []string{"AQAAAAAAAAAAAAUAAAABSTADiu_u_Z0"}})
			wantKnown(t, c.known, err)
			if got := len(store.seen) - before; (got > 0) != c.known {
				t.Errorf("%d requests reached the store", got)
			}
			stream, err := h.Status.WatchShedding(ctx, &admitv1.WatchSheddingRequest{Pool: "none"})
			if err != nil {
				t.Fatal(err)
			}
			_, err = stream.Recv()
			if got := tell(t, err).code; (got == codes.Unauthenticated) == c.known {
				t.Errorf("the stream ended with %s", got)
			}
		})
	}
}

func wantKnown(t *testing.T, known bool, err error) {
	t.Helper()
	if known {
		if err != nil {
			t.Error(err)
		}
		return
	}
	if got := tell(t, err); got.code != codes.Unauthenticated || got.reason != "UNAUTHENTICATED" {
		t.Errorf("got %+v", got)
	}
}

// A balancer asks for health without a token; what the API looks like is for
// callers alone.
func TestHealthIsForEverybody(t *testing.T) {
	h := startWith(t, NewStore(), server.Options{Guard: fakeGuard("secret")}, insecure.NewCredentials())
	if _, err := grpc_health_v1.NewHealthClient(h.Conn).Check(Soon(t), &grpc_health_v1.HealthCheckRequest{}); err != nil {
		t.Error(err)
	}
	stream, err := grpc_reflection_v1.NewServerReflectionClient(h.Conn).ServerReflectionInfo(Soon(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); tell(t, err).code != codes.Unauthenticated {
		t.Errorf("got %v", err)
	}
}
