package proxy

import (
	"context"
	"errors"
	"net/http"

	"github.com/admitd/admit/cmd/admitd/internal/oidc"
)

// Reconfigure is SetRoutes that also replaces the issuers. After an error, both are unchanged.
func (p *Proxy) Reconfigure(ctx context.Context, routes []Route, issuers []oidc.Config) error {
	err := p.handler.issuers.CheckFiles(issuers)
	if err != nil {
		return err
	}
	err = p.SetRoutes(ctx, routes)
	if err != nil {
		return err
	}
	p.handler.issuers.Set(p.handler.draining, issuers, p.log)
	return nil
}

// startOIDC does not wait for the issuers, so that other callers are served while one is down.
func (p *Proxy) startOIDC() error {
	h := p.handler
	err := h.issuers.CheckFiles(p.cfg.Issuers)
	if err != nil {
		return err
	}
	h.issuers.Set(h.draining, p.cfg.Issuers, p.log)
	p.background.Go(func() {
		<-h.draining.Done()
		h.issuers.Wait()
	})
	return nil
}

func (h *handler) authenticateJWT(ctx context.Context, token string) (caller, *refusal) {
	issuer, err := h.issuers.VerifierFor(token)
	if err != nil {
		return caller{}, refuse(http.StatusUnauthorized, "UNAUTHENTICATED", "%v", err)
	}
	id, err := issuer.Verify(ctx, token)
	c := caller{user: id.User, issuer: issuer.Name(), tenants: id.Tenants}
	switch _, badClaim := errors.AsType[*oidc.ClaimError](err); {
	case err == nil:
		return c, nil
	case badClaim:
		return c, refuse(http.StatusForbidden, "PERMISSION_DENIED", "%v", err)
	case errors.Is(err, oidc.ErrUnavailable):
		return c, refuse(http.StatusServiceUnavailable, "ISSUER_UNAVAILABLE", "the token cannot be checked, because %v; the request was not sent", err).retrySoon()
	}
	return c, refuse(http.StatusUnauthorized, "UNAUTHENTICATED", "%v", err)
}
