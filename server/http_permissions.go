package server

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/authz"
)

// permissionsPath is the endpoint that tells the web UI which views and buttons to show. It grants
// nothing: every call is still authorized.
const permissionsPath = "/permissions"

type permissionsResponse struct {
	// Methods are those that this handler serves and the caller's role may call.
	Methods []string `json:"methods"`
	// Categories is the caller's category scope.
	Categories []string `json:"categories,omitempty"`
	// Tenants is the caller's tenant scope.
	Tenants []string `json:"tenants,omitempty"`
	// Pools are the pools that a caller with a tenant scope may use. Other callers learn theirs from QueueHealth.
	Pools []string `json:"pools,omitempty"`
	// NeedsAdminToken means that the node has an admin token, and that the caller has not sent it.
	NeedsAdminToken bool `json:"needs_admin_token,omitempty"`
}

func (h *httpAPI) servePermissions(w http.ResponseWriter, r *http.Request) error {
	ctx := context.WithValue(incoming(r), httpMethodKey{}, permissionsPath)
	if h.gate.guard != nil {
		var err error
		if ctx, err = h.gate.authenticate(ctx); err != nil {
			return err
		}
	}
	id := identityOf(ctx)
	resp := permissionsResponse{Methods: []string{}, NeedsAdminToken: h.lacksAdminToken(ctx)}
	for _, method := range slices.Sorted(maps.Keys(h.routes)) {
		if resp.NeedsAdminToken && h.errWithoutAdminToken(method, nil) != nil {
			continue
		}
		if h.serves(method) && authz.CheckMethod(id.Permissions, id.Node, method) == nil {
			resp.Methods = append(resp.Methods, method)
		}
	}
	if id.Permissions != nil {
		resp.Categories, resp.Tenants = id.Permissions.Categories, id.Permissions.Tenants
	}
	if len(resp.Tenants) > 0 {
		h.server.router.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
			for _, pool := range st.PoolNames() {
				if id.Permissions.Pools.Allows(pool) {
					resp.Pools = append(resp.Pools, pool)
				}
			}
		})
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(resp) // it fails only if the caller has left
	return nil
}
