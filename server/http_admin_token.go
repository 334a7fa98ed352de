package server

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"

	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/server/internal/authz"
)

var (
	errNeedsAdminToken = errors.New("this call needs the node's admin token: sign in to the web UI with the file admin.token " +
		"in its data directory, or send it as a bearer token")
	errReadOnly = fmt.Errorf("%w. Over HTTP, a node without credentials is read-only for other callers; "+
		"for workers and gateways, set tokens_file, or http_read_only: false", errNeedsAdminToken)
)

// OpenHTTPAPI is HTTPAPI for a node without credentials. Anyone may read, and with openWork make a worker's calls. Other
// calls need adminToken as their bearer token, because a reverse proxy may have published the port.
func (s *Server) OpenHTTPAPI(adminToken string, openWork bool, maxWaiting int) http.Handler {
	h := newHTTPAPI(s, nil, maxWaiting)
	h.adminToken, h.openWork = adminToken, openWork
	return h
}

// lacksAdminToken reports whether the handler has an admin token that the caller has not sent.
func (h *httpAPI) lacksAdminToken(ctx context.Context) bool {
	return h.adminToken != "" && subtle.ConstantTimeCompare([]byte(bearer(ctx)), []byte(h.adminToken)) != 1
}

// checkAdminToken refuses a call that needs the admin token and lacks it.
func (h *httpAPI) checkAdminToken(ctx context.Context, method string, req any) error {
	err := h.errWithoutAdminToken(method, req)
	if err == nil || !h.lacksAdminToken(ctx) {
		return nil
	}
	h.gate.audit.denied(Identity{}, method, peerAddress(ctx), "the caller did not send the admin token")
	return err
}

// errWithoutAdminToken returns the error that a call gets if it lacks the admin token, or nil if it needs none.
func (h *httpAPI) errWithoutAdminToken(method string, req any) error {
	switch {
	case administrative(method), asksForSecret(req):
		return errNeedsAdminToken
	case !h.openWork && !readsOnly(method):
		return errReadOnly
	}
	return nil
}

// administrative reports whether a method is an operator's. These are the methods that are audited for every caller.
func administrative(method string) bool {
	rule, _ := authz.RuleFor(method)
	return rule.Audited
}

func readsOnly(method string) bool {
	return authz.CheckMethod(&access.Permissions{Role: access.Reader}, false, method) == nil
}
