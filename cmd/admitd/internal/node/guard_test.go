package node

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/internal/auth/tokens"
)

func tokenLine(name, token, options string) string {
	return strings.TrimSpace(tokens.Line(name, token)) + " " + options + "\n"
}

// outcome is the role that the guard gives a caller, or "refused".
func (f *followed) outcome(conn *tls.ConnectionState, token string) string {
	switch id, ok := f.security.guard.Identify(conn, token); {
	case !ok:
		return "refused"
	case id.Permissions.IsAdmin():
		return "admin"
	default:
		return string(id.Permissions.Role)
	}
}

func verified(chain ...*x509.Certificate) *tls.ConnectionState {
	return &tls.ConnectionState{PeerCertificates: chain[:1], VerifiedChains: [][]*x509.Certificate{chain}}
}

func TestCertificatesGetTheirRoleFromTheTokensFile(t *testing.T) {
	f := followMember(t)
	ci := leafOf(t, f.file("ci.crt"))
	spiffe := &url.URL{Scheme: "spiffe", Host: "example.org", Path: "/ns/a/sa/b"}
	foreign := &x509.Certificate{Subject: pkix.Name{CommonName: "Jo Doe"}, URIs: []*url.URL{spiffe}, NotAfter: ci.NotAfter}
	expired := &x509.Certificate{Subject: pkix.Name{CommonName: "ci"}, NotAfter: time.Now().Add(-time.Second)}
	for _, c := range []struct {
		file string
		conn *tls.ConnectionState
		want string
	}{
		{"other cert revoked", verified(ci), "refused"},
		{tokenLine("ci", f.token, "role=reader"), verified(ci), "refused"},
		{"ci cert", verified(ci), "admin"},
		{"ci cert role=reader\n* cert revoked", verified(ci), "reader"},
		{"* cert role=metrics", verified(ci), "metrics"},
		{"* cert revoked", verified(ci), "refused"},
		{"ci cert revoked\n* cert role=admin", verified(ci), "refused"},
		{"ci cert role=reader expires=2001-01-01T00:00:00Z", verified(ci), "refused"},
		{"# no entries", verified(ci), "refused"},
		{`"Jo Doe" cert role=reader`, verified(foreign), "reader"},
		{spiffe.String() + " cert role=dispatcher", verified(foreign), "dispatcher"},
		{spiffe.String() + " cert role=admin\n\"Jo Doe\" cert revoked", verified(foreign), "refused"},
		{"ci cert role=admin", verified(expired), "refused"},
		{"ci cert role=admin", verified(ci, expired), "refused"},
	} {
		write(t, f.file("tokens"), c.file)
		if err := f.security.reload(); err != nil {
			t.Fatal(err)
		}
		if got := f.outcome(c.conn, ""); got != c.want {
			t.Errorf("%q: got %s, want %s", c.file, got, c.want)
		}
	}
}

func TestTokensAreRevokedWhileACertificateIsBroken(t *testing.T) {
	f := followMember(t)
	write(t, f.file("node-1.crt"), "broken")
	for _, c := range []struct{ file, want, logged string }{
		{tokenLine("app", f.token, "role=reader expires=2999-01-01T00:00:00Z"), "reader", "tls_cert: "},
		{tokenLine("app", f.token, "expires=2001-01-01T00:00:00Z"), "refused", "tls_cert: "},
		{tokenLine("app", f.token, ""), "admin", "count=1 names=[app]"},
		{"", "refused", "has no entries"},
	} {
		write(t, f.file("tokens"), c.file)
		if said := f.look(); !strings.Contains(said, c.logged) || strings.Contains(said, "anew") {
			t.Errorf("%q: logged %q, want %q", c.file, said, c.logged)
		}
		if got := f.outcome(nil, f.token); got != c.want {
			t.Errorf("%q: got %s, want %s", c.file, got, c.want)
		}
	}
}

func TestStartWarnsOnlyAboutMissingRoles(t *testing.T) {
	k, cfg := newKit(t), config.DefaultConfig()
	k.protect(&cfg)
	for file, warnings := range map[string]int{
		tokenLine("app", k.token, ""):           1,
		tokenLine("app", k.token, "role=admin"): 0,
	} {
		write(t, k.file("tokens"), file)
		f := follow(t, k, cfg)
		if err := f.followFiles(t.Context()); err != nil {
			t.Fatal(err)
		}
		close(f.stopping)
		f.served.Wait()
		if said := f.told.take(); strings.Count(said, "level=WARN") != warnings {
			t.Errorf("%q: logged %q, want %d warnings", file, said, warnings)
		}
	}
}

func TestMetricsAndProfilesNeedARole(t *testing.T) {
	k, cfg := newKit(t), testConfig(t)
	k.protect(&cfg)
	cfg.Profiles = true
	log := &told{}
	n, err := Start(soon(t), cfg, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop()
	transport := &http.Transport{TLSClientConfig: k.caller(t, "")}
	defer transport.CloseIdleConnections()
	for options, want := range map[string][2]int{
		"":                             {200, 200},
		"role=admin":                   {200, 200},
		"role=metrics":                 {200, 403},
		"role=reader":                  {200, 403},
		"role=reader pool=email":       {403, 403},
		"role=dispatcher":              {403, 403},
		"role=worker tenant=acme":      {403, 403},
		"expires=2001-01-01T00:00:00Z": {401, 401},
	} {
		write(t, k.file("tokens"), tokenLine("app", k.token, options))
		n.Reload()
		for i, path := range []string{"/metrics", "/debug/pprof/"} {
			req, err := http.NewRequestWithContext(soon(t), http.MethodGet, "https://"+n.HTTPAddr()+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", "Bearer "+k.token)
			resp, err := transport.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if resp.StatusCode != want[i] {
				t.Errorf("%q: %s returned %d, want %d", options, path, resp.StatusCode, want[i])
			}
			said := log.take()
			audited := strings.Contains(said, `event=denied action="GET `+path+`" caller=app`)
			if audited != (want[i] != http.StatusOK) || strings.Contains(said, k.token) {
				t.Errorf("%q: %s logged %q", options, path, said)
			}
		}
	}
}
