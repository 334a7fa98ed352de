package server

import (
	"crypto/tls"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// harness is a server over a store, and a client of it. It and the helpers below repeat those
// in the test files of package apitest, which cannot share what names package server.
type harness struct {
	*apitest.Client
	server *Server
}

func start(t *testing.T, store Store) *harness {
	t.Helper()
	return startWith(t, store, Options{}, insecure.NewCredentials())
}

func startWith(t *testing.T, store Store, opts Options, creds credentials.TransportCredentials) *harness {
	t.Helper()
	client, srv := apitest.Serve(t, creds, func(log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
		return New(store, opts, log, reg)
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

// Package apitest repeats these values for the tests that cannot see them.
func TestAPITestHasTheServersLimits(t *testing.T) {
	got := []any{apitest.MaxReceiveBytes, apitest.MaxBackups, apitest.EventChunk, apitest.ConnectTimeout, apitest.LeaderTrailer}
	want := []any{maxReceiveBytes, maxBackups, eventChunk, connectTimeout, leaderTrailer}
	if !slices.Equal(got, want) {
		t.Errorf("package apitest has %v, want %v", got, want)
	}
}

// fakeGuard knows one token.
type fakeGuard string

func (g fakeGuard) Identify(_ *tls.ConnectionState, token string) (Identity, bool) {
	return Identity{Name: "ann"}, token == string(g)
}

// startWithPolicy is a server whose state has the test policy.
func startWithPolicy(t *testing.T) (*harness, *apitest.Store) {
	t.Helper()
	store := apitest.NewStore()
	h := start(t, store)
	resp, err := h.Policy.ApplyPolicy(apitest.Soon(t), &admitv1.ApplyPolicyRequest{Policy: apitest.Policy(), ExpectedRevision: proto.Int64(0)})
	if err != nil || resp.GetRevision() != 1 || !resp.GetChanged() {
		t.Fatalf("got %v, %v", resp, err)
	}
	return h, store
}

// onlyToken knows one token.
type onlyToken string

func (o onlyToken) Identify(_ *tls.ConnectionState, token string) (Identity, bool) {
	return Identity{Name: "she"}, token == string(o)
}

var inPlain = Options{Peers: insecure.NewCredentials()}

// pair is a node that leads, and one that knows it.
type pair struct {
	lead, follow *apitest.Store
	leader       *harness
	*harness            // of the follower
	addr         string // the leader's
}

func startPair(t *testing.T, opts Options) *pair {
	t.Helper()
	p := &pair{lead: apitest.StoreWithPolicy(t), follow: apitest.StoreWithPolicy(t)}
	p.leader = startWith(t, p.lead, opts, insecure.NewCredentials())
	p.addr = apitest.Listening(t, p.leader.server)
	p.follow.Follow(p.addr)
	p.harness = startWith(t, p.follow, opts, insecure.NewCredentials())
	return p
}

// failed is a call's own failure as an error, nil if it has none.
func failed(a *admitv1.SessionAnswer) error {
	f := a.GetFailure()
	return status.FromProto(&spb.Status{Code: f.GetCode(), Message: f.GetMessage(), Details: f.GetDetails()}).Err()
}
