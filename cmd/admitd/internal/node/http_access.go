package node

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/config"
)

// apiAccess decides which requests reach /api/, /json and /forward-auth/.
// Probes, metrics and static files are not checked, because monitors reach them under any name.
type apiAccess struct {
	cfg         config.Config
	api         http.Handler
	crossOrigin http.CrossOriginProtection
}

// apiHandler returns the JSON API that the node's configuration calls for.
func (n *Node) apiHandler() http.Handler {
	switch {
	case n.cfg.HTTPReadOnly != nil && *n.cfg.HTTPReadOnly:
		return n.server.HTTP(n.security.httpGuard)
	case n.security.httpGuard == nil:
		return n.server.OpenHTTPAPI(n.adminToken.Secret, n.cfg.HTTPReadOnly != nil, n.ports.httpWaits)
	}
	return n.server.HTTPAPI(n.security.httpGuard, n.ports.httpWaits)
}

func (a *apiAccess) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
	ip, _ := netip.ParseAddr(host) // the zero Addr if it is a name
	local := ip.IsLoopback() || ip.IsUnspecified() || host == "localhost" || strings.HasSuffix(host, ".localhost")
	switch {
	// Block DNS rebinding. That attack needs a host name and cannot pass a TLS handshake, so only
	// plaintext requests for an unknown name are rejected.
	case r.TLS == nil && !local && !ip.IsValid() && host != "" && !a.allowed(host):
		forbid(w, "Host", r.Host)
	case !a.trustedOrigin(r):
		forbid(w, "Origin", r.Header.Get("Origin"))
	default:
		a.api.ServeHTTP(w, r)
	}
}

func (a *apiAccess) allowed(host string) bool {
	return slices.ContainsFunc(a.cfg.HTTPAllowedHosts, func(h string) bool { return strings.EqualFold(h, host) })
}

// trustedOrigin reports whether a request passes the cross-origin check. It also accepts an Origin
// in http_allowed_hosts, for proxies that rewrite the Host header.
func (a *apiAccess) trustedOrigin(r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	return a.crossOrigin.Check(r) == nil || (err == nil && a.allowed(origin.Hostname()))
}

func forbid(w http.ResponseWriter, header, value string) {
	http.Error(w, fmt.Sprintf("%s %q is not allowed; if it is yours, add its host name to http_allowed_hosts", header, value), http.StatusForbidden)
}
