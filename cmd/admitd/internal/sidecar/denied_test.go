package sidecar

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// denyPermit fails every batch that contains the permit, as a node does.
func denyPermit(token string) hook {
	return func(_ context.Context, _ int, req any) error {
		var tokens []string
		switch req := req.(type) {
		case *admitv1.RenewRequest:
			tokens = req.GetTokens()
		case *admitv1.BatchReleaseRequest:
			for _, r := range req.GetRequests() {
				tokens = append(tokens, r.GetToken())
			}
		}
		if slices.Contains(tokens, token) {
			return status.Error(codes.PermissionDenied, "out of scope")
		}
		return nil
	}
}

func TestAPermitOutOfScopeFailsAlone(t *testing.T) {
	for name, wait := range map[string]time.Duration{"renewal": time.Minute, "release": 0} {
		t.Run(name, func(t *testing.T) {
			onAMachine(t, Options{Grace: time.Second}, func(t *testing.T, m *machine) {
				w := m.worker()
				var tokens []string
				for range 20 {
					tokens = append(tokens, w.acquire(t, &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"}))
				}
				m.node.hook(denyPermit(tokens[7]))
				goes(wait)
				w.cut()
				goes(2 * time.Second)
				for i, token := range tokens {
					if p, _ := m.node.permit(token); (p.outcome == admitv1.Outcome_OUTCOME_FAILED) != (i != 7) {
						t.Errorf("permit %d ended as %s", i, p.outcome)
					}
				}
				if held := m.held(); len(held) > 0 {
					t.Errorf("still tracking %v", held)
				}
			})
		})
	}
}

func TestAShareOutOfScopeFailsAlone(t *testing.T) {
	onAMachine(t, Options{MaxShares: 10}, func(t *testing.T, m *machine) {
		m.node.lend = lendOpen
		w := m.worker()
		for _, tenant := range []string{"a", "b", "c"} {
			w.acquire(t, &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, RateOnly: true})
			goes(time.Millisecond)
		}
		m.node.hook(denyPermit("s2"))
		m.stop()
		for token, want := range map[string]bool{"s1": false, "s2": true, "s3": false} {
			if _, live := m.node.permit(token); live != want {
				t.Errorf("share %s is live: %t", token, live)
			}
		}
	})
}

func lendOpen(*admitv1alpha1.LeaseShareRequest) (*admitv1alpha1.LeaseShareResponse, error) {
	return &admitv1alpha1.LeaseShareResponse{Outcome: &admitv1alpha1.LeaseShareResponse_Share{Share: &admitv1alpha1.Share{
		Tokens: 100, ExpiresIn: durationpb.New(time.Hour), IdleReturn: durationpb.New(time.Second), OnLoss: admitv1.TokenShare_OPEN,
	}}}, nil
}

func TestChangedPermissionsAreNotAnOutage(t *testing.T) {
	onAMachine(t, Options{MaxShares: 10}, func(t *testing.T, m *machine) {
		m.node.lend = lendOpen
		w, req := m.worker(), &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", RateOnly: true}
		w.acquire(t, req)
		goes(time.Minute)
		m.node.hook(func(context.Context, int, any) error {
			return refusal(codes.Unavailable, errinfo.PermissionsChanged, nil)
		})
		if resp, err := w.Acquire(t.Context(), req); errinfo.Reason(err) != errinfo.PermissionsChanged {
			t.Errorf("got %v, %v", resp, err)
		}
	})
}

func TestARejectedCertificateIsNotAnOutage(t *testing.T) {
	ours, theirs := t.TempDir(), t.TempDir()
	for _, dir := range []string{ours, theirs} {
		if _, err := certs.Init(dir, []certs.Subject{{Name: "node-1"}, {Name: "mailer", Client: true}}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	ca := filepath.Join(ours, "ca.crt")
	roles := filepath.Join(ours, "tokens")
	if err := os.WriteFile(roles, []byte("mailer cert role=dispatcher\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := realNode(t, func(c *config.Config) {
		c.TokensFile = roles
		c.TLSCert, c.TLSKey, c.TLSClientCA = filepath.Join(ours, "node-1.crt"), filepath.Join(ours, "node-1.key"), ca
	})
	p, _ := runs(t, n, Config{Listen: "127.0.0.1:0", CACert: ca, Cert: filepath.Join(theirs, "mailer.crt"), Key: filepath.Join(theirs, "mailer.key")})
	c := admitv1.NewAdmissionServiceClient(calls(t, p.Addr()))
	eventually(t, "UNAUTHENTICATED", func() bool {
		_, err := c.Acquire(soon(t), &admitv1.AcquireRequest{Pool: "mail", Tenant: "acme", RateOnly: true})
		return status.Code(err) == codes.Unauthenticated
	})
}

// The node judges a release by the sidecar's credential.
func TestOnlyPoolFeedbackPausesAValueForAllTenants(t *testing.T) {
	const hosts = "pools: [{name: crawl, buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 9, refill: 9, period: 1s}]}]"
	dir := t.TempDir()
	if _, err := certs.Init(dir, []certs.Subject{{Name: "node-1"}, {Name: "plain", Client: true}, {Name: "trusted", Client: true}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	roles := "plain cert role=worker tenant=acme\ntrusted cert role=worker tenant=acme pool_feedback=true\n"
	if err := errors.Join(os.WriteFile(in("tokens"), []byte(roles), 0o600), os.WriteFile(in("hosts.yaml"), []byte(hosts), 0o600)); err != nil {
		t.Fatal(err)
	}
	n := realNode(t, func(c *config.Config) {
		c.TokensFile, c.PolicyFile = in("tokens"), in("hosts.yaml")
		c.TLSCert, c.TLSKey, c.TLSClientCA = in("node-1.crt"), in("node-1.key"), in("ca.crt")
	})
	for name, wantPaused := range map[string]bool{"plain": false, "trusted": true} {
		p, _ := runs(t, n, Config{Listen: "127.0.0.1:0", CACert: in("ca.crt"), Cert: in(name + ".crt"), Key: in(name + ".key")})
		c := admitv1.NewAdmissionServiceClient(calls(t, p.Addr()))
		call, token := &admitv1.AcquireRequest{Pool: "crawl", Tenant: "acme", Keys: map[string]string{"host": name}}, ""
		eventually(t, "a permit", func() bool {
			resp, _ := c.Acquire(soon(t), call) // it is asked again
			token = resp.GetDecision().GetPermit().GetToken()
			return token != ""
		})
		released, err := c.Release(soon(t), &admitv1.ReleaseRequest{
			Token: token, Outcome: admitv1.Outcome_OUTCOME_THROTTLED, Bucket: "host", RetryAfter: durationpb.New(time.Minute),
		})
		if err != nil || released.GetBucketIgnored() == wantPaused {
			t.Errorf("%s: the release returned %v, %v", name, released, err)
		}
		if resp, err := c.Acquire(soon(t), call); err != nil || (resp.GetDecision().GetShed() != nil) != wantPaused {
			t.Errorf("%s: got %v, %v; want the value paused: %t", name, resp, err, wantPaused)
		}
	}
}
