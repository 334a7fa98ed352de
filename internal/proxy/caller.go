package proxy

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/admitd/admit/internal/auth/access"
)

// maxTenantBytes is the longest tenant that admit accepts.
const maxTenantBytes = 128

// keyHeaders are where the providers' SDKs put an API key.
var keyHeaders = []string{"Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key"}

// caller is who a request is from.
type caller struct {
	tenant string
	// keyName is the name of its API key, or empty.
	keyName string
	// pools and categories limit the caller's key.
	pools, categories access.Scope
}

func (h *handler) identify(req *http.Request, r *route) (caller, *refusal) {
	var named string
	if values := req.Header.Values(h.cfg.TenantHeader); len(values) > 1 {
		return caller{}, repeatedHeader(h.cfg.TenantHeader, len(values))
	} else if len(values) == 1 {
		named = values[0]
	}
	keyName, permissions, refused := h.authenticate(req)
	if refused != nil {
		return caller{}, refused
	}
	if len(permissions.Tenants) == 1 {
		named = cmp.Or(named, permissions.Tenants[0])
	}
	switch named = cmp.Or(named, r.Tenant); {
	case named == "" && h.cfg.TenantHeader == "":
		return caller{keyName: keyName}, refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key does not belong to exactly one tenant")
	case named == "":
		return caller{keyName: keyName}, refuse(http.StatusBadRequest, "INVALID_FIELD", "the header %s must name the tenant", h.cfg.TenantHeader)
	case len(named) > maxTenantBytes:
		return caller{keyName: keyName}, refuse(http.StatusBadRequest, "INVALID_FIELD", "the tenant has %d bytes; at most %d are allowed", len(named), maxTenantBytes)
	case !permissions.Tenants.Allows(named):
		return caller{keyName: keyName}, refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key may not act for the tenant %q", named)
	}
	return caller{named, keyName, permissions.Pools, permissions.Categories}, nil
}

// authenticate returns the request's key and what that allows. Without a keys file, that is everything.
func (h *handler) authenticate(req *http.Request) (keyName string, _ access.Permissions, _ *refusal) {
	keys := h.credentials.Load().keys
	if keys == nil {
		return "", access.Permissions{}, h.checkNotABrowser(req)
	}
	for _, name := range keyHeaders {
		key := req.Header.Get(name)
		if scheme, rest, _ := strings.Cut(key, " "); strings.EqualFold(scheme, "Bearer") {
			key = strings.TrimSpace(rest)
		}
		if key == "" {
			continue
		}
		switch e := keys.Token(key); {
		case e == nil || !e.Active(time.Now()):
		case e.Permissions.IsAdmin():
			return e.Name, access.Permissions{}, nil
		case e.Permissions.Role == access.Worker || e.Permissions.Role == access.Dispatcher:
			return e.Name, *e.Permissions, nil
		default:
			return e.Name, access.Permissions{}, refuse(http.StatusForbidden, "PERMISSION_DENIED", "an API key needs the role worker or dispatcher")
		}
	}
	return "", access.Permissions{}, refuse(http.StatusUnauthorized, "UNAUTHENTICATED", "the API key is missing, unknown or expired")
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
	if !ip.IsLoopback() && host != "localhost" || site != "" && site != "none" || req.Header.Get("Origin") != "" {
		return refuse(http.StatusForbidden, "PERMISSION_DENIED",
			"without API keys the proxy serves only programs that call it by a loopback address; behind another proxy, set trust_tenant_header")
	}
	return nil
}
