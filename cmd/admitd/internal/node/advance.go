package node

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server"
)

// advanceHandler serves POST /test/advance?duration=24h, which moves the time of a node in test mode. It has the API's
// checks of Host and Origin, so that a web page cannot call it.
func (n *Node) advanceHandler() http.Handler {
	return &apiAccess{cfg: n.cfg, api: n.guarded((*server.Permissions).IsAdmin, "admin", http.HandlerFunc(n.advance))}
}

func (n *Node) advance(w http.ResponseWriter, r *http.Request) {
	if !n.started.Load() {
		writeText(w, http.StatusServiceUnavailable, "the node is starting")
		return
	}
	text := r.URL.Query().Get("duration")
	d, err := time.ParseDuration(text)
	if err != nil {
		writeText(w, http.StatusBadRequest, fmt.Sprintf("invalid duration %q: use one such as 90s or 24h, of at most 100 years", text))
		return
	}
	err = n.store.Advance(r.Context(), d)
	switch {
	case err == nil:
		writeText(w, http.StatusOK, "advanced by "+d.String())
	case errors.Is(err, raftstore.ErrNotTestMode):
		writeText(w, http.StatusForbidden, err.Error())
	case errors.Is(err, raftstore.ErrInvalidAdvance):
		writeText(w, http.StatusBadRequest, err.Error())
	default:
		writeText(w, http.StatusServiceUnavailable, err.Error())
	}
}
