package proxy_test

import (
	"net/http"
	"sync/atomic"
	"testing"
)

// The pool's one slot is taken, so only a request without a permit gets through.
func TestSharesGrantWithoutASlotUntilA429(t *testing.T) {
	t.Parallel()
	var throttle atomic.Bool
	entered, leave := make(chan struct{}), make(chan struct{})
	r := newRig(t, "max_active: 1, buckets: [{name: rate, scope: POOL, capacity: 1000, refill: 1000, period: 1s, share: {max: 500}}]",
		func(w http.ResponseWriter, req *http.Request) {
			if req.URL.Path == "/slow" {
				close(entered)
				<-leave
			} else if throttle.Load() {
				w.Header().Set("Retry-After", "300")
				w.Header().Set("X-Ratelimit-Remaining", req.FormValue("left"))
				http.Error(w, "slow down", http.StatusTooManyRequests)
				return
			}
			ok(w, req)
		}).start("shares: true\nmax_wait: 2s")
	slow := r.later("a", "/slow")
	<-entered
	for range 20 {
		r.want(r.post("a", "/", ""), http.StatusOK, "done")
	}
	close(leave)
	r.want(<-slow, http.StatusOK, "done")

	throttle.Store(true)
	r.want(r.post("a", "/?left=5", ""), http.StatusTooManyRequests, "slow down")
	r.want(r.post("c", "/?left=0", ""), http.StatusTooManyRequests, "slow down")
	r.await(0, 0)
	r.want(r.post("b", "/", ""), http.StatusTooManyRequests, "PROVIDER_PAUSED (rate)")
}
