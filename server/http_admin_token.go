package server

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"

	"github.com/admitd/admit/server/internal/authz"
)

var (
	errNeedsAdminToken = errors.New("this call needs the node's admin token: sign in to the web UI with the file admin.token " +
		"in its data directory, or send it as a bearer token")
	errPublished = fmt.Errorf("%w. A node without credentials is read-only through a reverse proxy or under another name than "+
		"localhost; for workers and gateways, set tokens_file, or http_read_only: false", errNeedsAdminToken)
)

// OpenHTTPAPI is HTTPAPI for a node without credentials. Anyone may read and make a worker's calls, but administrative
// calls need adminToken as their bearer token, because a reverse proxy may have published the port.
func (s *Server) OpenHTTPAPI(adminToken string, maxWaiting int) http.Handler {
	h := newHTTPAPI(s, nil, maxWaiting)
	h.adminToken = adminToken
	return h
}

type visitorKey struct{}

// AsVisitor marks a request to OpenHTTPAPI as coming from outside. Without the admin token, it may then make only the
// web UI's reads.
func AsVisitor(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), visitorKey{}, true))
}

// lacksAdminToken reports whether the handler has an admin token that the caller has not sent.
func (h *httpAPI) lacksAdminToken(ctx context.Context) bool {
	return h.adminToken != "" && subtle.ConstantTimeCompare([]byte(bearer(ctx)), []byte(h.adminToken)) != 1
}

// checkAdminToken refuses a call that needs the admin token and lacks it.
func (h *httpAPI) checkAdminToken(ctx context.Context, method string, req any) error {
	err := errWithoutAdminToken(ctx, method, req)
	if err == nil || !h.lacksAdminToken(ctx) {
		return nil
	}
	h.gate.audit.denied(Identity{}, method, peerAddress(ctx), "the caller did not send the admin token")
	return err
}

// errWithoutAdminToken returns the error that a call gets if it lacks the admin token, or nil if it needs none.
func errWithoutAdminToken(ctx context.Context, method string, req any) error {
	switch {
	case administrative(method), asksForSecret(req):
		return errNeedsAdminToken
	case ctx.Value(visitorKey{}) != nil && !uiMethods[method]:
		return errPublished
	}
	return nil
}

// administrative reports whether a method is an operator's. These are the methods that are audited for every caller.
func administrative(method string) bool {
	rule, _ := authz.RuleFor(method)
	return rule.Audited
}
