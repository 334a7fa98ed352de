package apitest

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// harness is a server over a store, and a client of it.
type harness struct {
	*Client
	server *server.Server
}

func start(t *testing.T, store server.Store) *harness {
	t.Helper()
	return startWith(t, store, server.Options{}, insecure.NewCredentials())
}

func startWith(t *testing.T, store server.Store, opts server.Options, creds credentials.TransportCredentials) *harness {
	t.Helper()
	client, srv := Serve(t, creds, func(log *slog.Logger, reg prometheus.Registerer) (*server.Server, error) {
		return server.New(store, opts, log, reg)
	})
	return &harness{client, srv}
}

// told is what a caller learns of a failure.
type told struct {
	code   codes.Code
	reason string
	fields string
	meta   map[string]string
	retry  time.Duration
	text   string
}

func tell(t *testing.T, err error) told {
	t.Helper()
	st, ok := status.FromError(err)
	if !ok {
		t.Fatalf("%v is no status", err)
	}
	out := told{code: st.Code(), text: st.Message()}
	var fields []string
	for _, d := range st.Details() {
		switch d := d.(type) {
		case *errdetails.ErrorInfo:
			if d.GetDomain() != "admit" {
				t.Errorf("domain is %q", d.GetDomain())
			}
			out.reason, out.meta = d.GetReason(), d.GetMetadata()
		case *errdetails.BadRequest:
			for _, v := range d.GetFieldViolations() {
				fields = append(fields, v.GetField())
			}
		case *errdetails.RetryInfo:
			out.retry = d.GetRetryDelay().AsDuration()
		default:
			t.Errorf("unexpected detail %T", d)
		}
	}
	out.fields = strings.Join(fields, " ")
	return out
}

func acquire(change func(*admitv1.AcquireRequest)) *admitv1.AcquireRequest {
	r := &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"}
	if change != nil {
		change(r)
	}
	return r
}
