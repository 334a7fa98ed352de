package server

import (
	"sync"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// httpWaits limits the open HTTP calls that have a max_wait, because each can occupy a connection for long. At the
// limit it accepts a tenth more from tenants that hold less than an equal share, so one tenant cannot use it up.
type httpWaits struct {
	limit int64

	mu   sync.Mutex
	open admission.Occupancy
}

// enter counts a request if its method can wait, and reports whether there was room. If so, the caller must call leave.
func (w *httpWaits) enter(req any) (leave func(), ok bool) {
	if !canWait(req) {
		return func() {}, true
	}
	tenant := requestTenant(req)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.open.Accepts(tenant, 1, admission.TableLimit(w.limit)) {
		return nil, false
	}
	w.open.Add(tenant, 1)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.open.Add(tenant, -1)
	}, true
}

// canWait reports whether the request's method has a max_wait.
func canWait(req any) bool {
	switch req.(type) {
	case *admitv1.AcquireRequest, *admitv1.NextDueRequest, *admitv1.BatchAcquireRequest:
		return true
	}
	return false
}
