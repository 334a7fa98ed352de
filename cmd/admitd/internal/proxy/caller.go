package proxy

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitd/internal/oidc"
	"github.com/admitd/admit/internal/auth/access"
)

// keyHeaders are where the providers' SDKs put an API key.
var keyHeaders = []string{"Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key"}

// caller is the sender of a request.
type caller struct {
	tenant string
	// keyName is the name of its API key, and user is the user that its JWT names. At most one is set.
	keyName, user string
	// issuer is the name of its JWT's issuer, if that has one.
	issuer string
	// tenants, pools and categories are what its credential allows.
	tenants, pools, categories access.Scope
}

// id returns the caller's identity, as the value for request keys with `caller: true`. The prefix distinguishes an
// API key from a user of the same name, and the users of different issuers. The issuer's name goes before the
// colon, where no user name can imitate it.
func (c *caller) id() string {
	switch {
	case c.user != "" && c.issuer != "":
		return keyValue("oidc/" + c.issuer + ":" + c.user)
	case c.user != "":
		return keyValue("oidc:" + c.user)
	case c.keyName != "":
		return "key:" + c.keyName
	}
	return ""
}

func (h *handler) identify(req *http.Request, r *route) (caller, *refusal) {
	c, refused := h.authenticate(req)
	if refused == nil {
		c.tenant, refused = h.tenantOf(req, &c, r)
	}
	return c, refused
}

func (h *handler) tenantOf(req *http.Request, c *caller, r *route) (string, *refusal) {
	if n := len(req.Header.Values(h.cfg.TenantHeader)); n > 1 {
		return "", repeatedHeader(h.cfg.TenantHeader, n)
	}
	named, allowed, credential := req.Header.Get(h.cfg.TenantHeader), c.tenants, "API key"
	if c.user != "" {
		credential = "token"
		if len(allowed) == 0 { // an empty scope would allow every tenant
			allowed = access.Scope{r.Tenant}
		}
	}
	if len(allowed) == 1 {
		named = cmp.Or(named, allowed[0])
	}
	named = cmp.Or(named, r.Tenant)
	switch {
	case named == "" && h.cfg.TenantHeader == "":
		return "", refuse(http.StatusForbidden, "PERMISSION_DENIED", "this %s does not belong to exactly one tenant, and the proxy has no tenant_header to choose one", credential)
	case named == "":
		return "", refuse(http.StatusBadRequest, "INVALID_FIELD", "the header %s must name the tenant", h.cfg.TenantHeader)
	case len(named) > admission.MaxTenantBytes:
		return "", refuse(http.StatusBadRequest, "INVALID_FIELD", "the tenant has %d bytes; at most %d are allowed", len(named), admission.MaxTenantBytes)
	case !allowed.Allows(named):
		return "", refuse(http.StatusForbidden, "PERMISSION_DENIED", "this %s may not act for the tenant %q", credential, named)
	}
	return named, nil
}

// authenticate returns the caller, without its tenant. If no keys file or issuer is configured, the caller is
// unrestricted, but must pass checkNotABrowser.
func (h *handler) authenticate(req *http.Request) (caller, *refusal) {
	if !h.cfg.Authenticates() {
		return caller{}, h.checkNotABrowser(req)
	}
	keys, jwt := h.credentials.Load().keys, ""
	for _, name := range keyHeaders {
		key := req.Header.Get(name)
		if scheme, rest, _ := strings.Cut(key, " "); strings.EqualFold(scheme, "Bearer") {
			key = strings.TrimSpace(rest)
		}
		if jwt == "" && oidc.IsJWT(key) && !h.issuers.Empty() {
			jwt = key
		}
		if key == "" || keys == nil {
			continue
		}
		switch e := keys.Token(key); {
		case e == nil || !e.Active(time.Now()):
		case e.Permissions.IsAdmin():
			return caller{keyName: e.Name}, nil
		case e.Permissions.Role == access.Worker || e.Permissions.Role == access.Dispatcher:
			return caller{keyName: e.Name, tenants: e.Permissions.Tenants, pools: e.Permissions.Pools, categories: e.Permissions.Categories}, nil
		default:
			return caller{}, refuse(http.StatusForbidden, "PERMISSION_DENIED", "an API key needs the role worker or dispatcher")
		}
	}
	switch {
	case jwt != "":
		return h.authenticateJWT(req.Context(), jwt)
	case keys == nil:
		return caller{}, refuse(http.StatusUnauthorized, "UNAUTHENTICATED", "the request has no JWT; send one from the OIDC issuer as the API key")
	}
	return caller{}, refuse(http.StatusUnauthorized, "UNAUTHENTICATED", "the API key is missing, unknown or expired")
}

// checkNotABrowser keeps a web page on this machine from spending the provider's key through a
// proxy that trusts loopback, directly or by DNS rebinding.
func (h *handler) checkNotABrowser(req *http.Request) *refusal {
	if h.cfg.TrustTenantHeader {
		return nil
	}
	host, _, err := net.SplitHostPort(req.Host)
	if err != nil {
		host = strings.Trim(req.Host, "[]")
	}
	ip, _ := netip.ParseAddr(host)
	site := req.Header.Get("Sec-Fetch-Site")
	if (!ip.IsLoopback() && host != "localhost") || (site != "" && site != "none") || req.Header.Get("Origin") != "" {
		return refuse(http.StatusForbidden, "PERMISSION_DENIED",
			"without API keys the proxy serves only programs that call it by a loopback address; behind another proxy, set trust_tenant_header")
	}
	return nil
}
