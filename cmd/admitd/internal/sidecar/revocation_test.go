package sidecar

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Both pools fail open. Shares of "held" outlast the test; those of "idle" leave only the fallback.
const failOpen = `pools:
- {name: held, buckets: [{name: b, scope: POOL, capacity: 1000000, refill: 1000, period: 1s, share: {max: 500000, ttl: 1h, idle_return: 1h, on_loss: OPEN}}]}
- {name: idle, buckets: [{name: b, scope: POOL, capacity: 1000000, refill: 1000, period: 1s, share: {max: 500000, idle_return: 100ms, on_loss: OPEN}}]}
`

// secured is a real node and a sidecar with a worker token for tenants acme and globex.
type secured struct {
	t            *testing.T
	dir          string
	admin, token string
	node         *node.Node
	sidecar      *Process
	worker       admitv1.AdmissionServiceClient
}

func newSecured(t *testing.T) *secured {
	t.Parallel()
	s := &secured{t: t, dir: t.TempDir(), admin: tokens.New()}
	if _, err := certs.Init(s.dir, []certs.Subject{{Name: "node-1"}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	s.write("policy", failOpen)
	s.newToken()
	s.allow("acme", "globex")
	s.node = realNode(t, func(c *config.Config) {
		c.TLSCert, c.TLSKey, c.TokensFile, c.PolicyFile = s.path("node-1.crt"), s.path("node-1.key"), s.path("tokens"), s.path("policy")
	})
	s.sidecar, _ = runs(t, s.node, Config{Listen: "127.0.0.1:0", CACert: s.path("ca.crt"), TokenFile: s.path("token"), Options: Options{MaxShares: 10}})
	s.worker = admitv1.NewAdmissionServiceClient(calls(t, s.sidecar.Addr()))
	eventually(t, "the sidecar to be ready", s.sidecar.server.Serving)
	return s
}

func (s *secured) path(name string) string { return filepath.Join(s.dir, name) }

func (s *secured) write(name, text string) {
	if err := os.WriteFile(s.path("new"), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Rename(s.path("new"), s.path(name)); err != nil {
		s.t.Fatal(err)
	}
}

// newToken replaces the sidecar's token file.
func (s *secured) newToken() {
	s.token = tokens.New()
	s.write("token", s.token)
}

// allow limits the sidecar's current token to the tenants, or revokes it if there are none.
func (s *secured) allow(tenants ...string) {
	text := strings.TrimSpace(tokens.Line("admin", s.admin)) + "\n"
	if len(tenants) > 0 {
		text += strings.TrimSpace(tokens.Line("sidecar", s.token)) + " role=worker tenant=" + strings.Join(tenants, " tenant=") + "\n"
	}
	s.write("tokens", text)
	if s.node != nil {
		s.node.Reload()
	}
}

func (s *secured) take(pool, tenant string, cost int64) (*admitv1.AcquireResponse, error) {
	return s.worker.Acquire(soon(s.t), &admitv1.AcquireRequest{Pool: pool, Tenant: tenant, RateOnly: true, Cost: &cost})
}

// lease waits until the sidecar grants a key locally.
func (s *secured) lease(pool, tenant string) {
	_, _ = s.take(pool, tenant, 50_000) // sizes the share
	eventually(s.t, "a local grant", func() bool {
		resp, _ := s.take(pool, tenant, 1)
		return resp.GetSource() == admitv1.DecisionSource_DECISION_SOURCE_SHARE
	})
}

func (s *secured) awaitNoLocalGrants() {
	eventually(s.t, "shares and fallbacks to be dropped", func() bool { u := s.sidecar.server.shares.Usage(); return u.Shares+u.Fallbacks == 0 })
}

func TestRevocationStopsSharesUntilTheTokenIsReplaced(t *testing.T) {
	s := newSecured(t)
	s.lease("held", "acme")
	s.allow()
	s.awaitNoLocalGrants()
	eventually(t, "UNAUTHENTICATED", func() bool {
		resp, err := s.take("held", "acme", 1)
		if source := resp.GetSource(); source == admitv1.DecisionSource_DECISION_SOURCE_SHARE || source == admitv1.DecisionSource_DECISION_SOURCE_FALLBACK {
			t.Fatalf("granted from %s", source)
		}
		return status.Code(err) == codes.Unauthenticated
	})
	s.newToken()
	s.allow("acme")
	if _, err := s.take("held", "acme", 1); err != nil {
		t.Errorf("with a new token: %v", err)
	}
	s.lease("held", "acme")
}

func TestARejectedCredentialFailsReadiness(t *testing.T) {
	s := newSecured(t)
	await := func(want int) {
		eventually(t, "/readyz to return "+http.StatusText(want), func() bool {
			code, _ := fetch(t, "http://"+s.sidecar.HTTPAddr()+"/readyz")
			return code == want
		})
	}
	await(http.StatusOK)
	s.allow()
	await(http.StatusServiceUnavailable)
	s.newToken()
	s.allow("acme")
	await(http.StatusOK)
}

func TestAnIdleSidecarLosesItsFallbackWhenRevoked(t *testing.T) {
	s := newSecured(t)
	s.lease("idle", "acme")
	eventually(t, "the share to be returned", func() bool { return s.sidecar.server.shares.Usage().Shares == 0 })
	s.allow()
	s.awaitNoLocalGrants()
	s.node.Stop()
	if resp, err := s.take("idle", "acme", 1); err == nil {
		t.Errorf("granted during an outage: %v", resp)
	}
}

func TestNarrowingStopsOnlyWhatIsOutOfScope(t *testing.T) {
	s := newSecured(t)
	s.lease("held", "acme")
	s.lease("held", "globex")
	s.allow("acme")
	s.awaitNoLocalGrants()
	eventually(t, "PERMISSION_DENIED", func() bool {
		_, err := s.take("held", "globex", 1)
		return status.Code(err) == codes.PermissionDenied
	})
	s.lease("held", "acme")
}

func TestForeignPermitsDoNotStopRenewals(t *testing.T) {
	s := newSecured(t)
	tls, err := client.LoadTLS(s.path("ca.crt"), "", "")
	if err != nil {
		t.Fatal(err)
	}
	admin, err := client.Dial(s.node.GRPCAddr(), client.WithTLS(tls), client.WithToken(s.admin))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	acquire := func(c admitv1.AdmissionServiceClient, tenant string, ttl time.Duration) string {
		resp, err := c.Acquire(soon(t), &admitv1.AcquireRequest{Pool: "held", Tenant: tenant, Ttl: durationpb.New(ttl)})
		if err != nil {
			t.Fatal(err)
		}
		return resp.GetDecision().GetPermit().GetToken()
	}
	foreign := acquire(admin.Admission(), "initech", time.Hour)
	own := acquire(s.worker, "acme", 4*time.Second)
	acquire(s.worker, "globex", 4*time.Second)
	if _, err := s.worker.Renew(soon(t), &admitv1.RenewRequest{Tokens: []string{own, foreign}}); !errinfo.OutOfScope(err) {
		t.Errorf("renewing a foreign permit: %v", err)
	}
	if _, err := s.worker.Release(soon(t), &admitv1.ReleaseRequest{Token: foreign}); !errinfo.OutOfScope(err) {
		t.Errorf("releasing a foreign permit: %v", err)
	}
	s.allow("acme")
	eventually(t, "the permit of globex to expire", func() bool { return active(t, admin.Status(), "held") < 3 })
	if resp, err := s.worker.Release(soon(t), &admitv1.ReleaseRequest{Token: own}); resp.GetResult() != admitv1.LeaseResult_LEASE_RESULT_RELEASED {
		t.Errorf("the permit in scope: %v, %v", resp, err)
	}
}

func TestRotationFailsNoWaitingCall(t *testing.T) {
	s := newSecured(t)
	req := &admitv1.AcquireRequest{Pool: "held", Tenant: "acme", LockKey: "k", Ttl: durationpb.New(time.Hour)}
	if _, err := s.worker.Acquire(soon(t), req); err != nil {
		t.Fatal(err)
	}
	old := s.token
	s.newToken()
	s.write("tokens", tokens.Line("old", old)+tokens.Line("new", s.token))
	s.node.Reload()
	if _, err := s.worker.Acquire(soon(t), req); err != nil {
		t.Fatal(err)
	}
	s.allow("acme")
	req.MaxWait = durationpb.New(2 * time.Second)
	if resp, err := s.worker.Acquire(soon(t), req); resp.GetDecision().GetShed() == nil {
		t.Errorf("got %v, %v; want a denial for the lock", resp, err)
	}
}
