package server

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/server/internal/apitest"
)

// roleTokens takes a role's name as its token.
type roleTokens struct{}

func (roleTokens) Identify(_ *tls.ConnectionState, token string) (Identity, bool) {
	role := access.Role(token)
	return Identity{Name: token, Permissions: &Permissions{Role: role}}, slices.Contains(access.Roles(), role)
}

func TestHTTPPermissionsAreWhatCallsGet(t *testing.T) {
	h, _ := startWithPolicy(t)
	full := newHTTPAPI(h.server, roleTokens{}, 1)
	for name, handler := range map[string]http.Handler{"full": full, "read-only": h.server.HTTP(roleTokens{})} { //unordered: each by itself
		apitest.WantHTTP(t, apitest.Post(handler, permissionsPath, `{}`), http.StatusUnauthorized, "UNAUTHENTICATED")
		for _, role := range []string{"admin", "dispatcher", "reader", "metrics"} {
			var got permissionsResponse
			w := apitest.Post(handler, permissionsPath, `{}`, "Authorization", "Bearer "+role)
			if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK {
				t.Fatalf("%s, %s: got %d %s, %v", name, role, w.Code, w.Body, err)
			}
			for method := range full.routes { //unordered: each by itself
				w := apitest.Post(handler, method, `{}`, "Authorization", "Bearer "+role)
				refused := w.Code == http.StatusForbidden || w.Code == http.StatusNotFound && !json.Valid(w.Body.Bytes())
				if listed := slices.Contains(got.Methods, method); listed == refused {
					t.Errorf("%s, %s: %s is listed: %t, but a call gets %d %s", name, role, method, listed, w.Code, w.Body)
				}
			}
		}
	}
}
