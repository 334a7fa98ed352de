package proxy

import (
	"context"
	"errors"
	"net/http"

	"github.com/admitd/admit/internal/auth/oidc"
)

// startOIDC does not wait for the issuer, so that API keys work while it is down.
func (p *Proxy) startOIDC() {
	if h := p.handler; p.cfg.OIDC.Issuer != "" {
		h.issuer = oidc.New(p.cfg.OIDC, p.log)
		p.background.Go(func() { h.issuer.Run(h.draining) })
	}
}

func (h *handler) authenticateJWT(ctx context.Context, token string) (caller, *refusal) {
	id, err := h.issuer.Verify(ctx, token)
	c := caller{user: id.User, tenants: id.Tenants}
	switch _, badClaim := errors.AsType[*oidc.ClaimError](err); {
	case err == nil:
		return c, nil
	case badClaim:
		return c, refuse(http.StatusForbidden, "PERMISSION_DENIED", "%v", err)
	case errors.Is(err, oidc.ErrUnavailable):
		return c, refuse(http.StatusServiceUnavailable, "ISSUER_UNAVAILABLE", "the token cannot be checked, because %v; the request was not sent", err).shortly()
	}
	return c, refuse(http.StatusUnauthorized, "UNAUTHENTICATED", "%v", err)
}
