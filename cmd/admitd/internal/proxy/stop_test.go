package proxy_test

import (
	"net"
	"net/http"
	"testing"
	"time"
)

func TestAStopBehindALoadBalancerServesWaitingCallsAndIdleConnections(t *testing.T) {
	t.Parallel()
	target, gate, _ := gated()
	r := newRig(t, "max_active: 1", target).start("drain_delay: 1ms\nshutdown_timeout: 5m")
	running := r.later("a", "/slow", "Connection: close")
	r.awaitCall()
	waiting := r.later("a", "/", "Connection: close")
	r.await(1, 1)
	r.want(r.post("", "/", ""), http.StatusBadRequest, "") // leaves an idle connection
	go r.stop()
	for range time.Tick(10 * time.Millisecond) {
		conn, err := net.Dial("tcp", r.proxy.Addr())
		if err != nil {
			break
		}
		conn.Close()
	}
	r.want(r.monitoring("/readyz"), http.StatusServiceUnavailable, "draining")
	r.want(r.monitoring("/healthz"), http.StatusOK, "alive")
	close(gate)
	r.want(<-running, http.StatusOK, "done")
	r.want(<-waiting, http.StatusOK, "done")
	r.want(r.post("a", "/", ""), http.StatusOK, "done")
	if got := r.post("a", "/", ""); got.err == nil {
		t.Errorf("the connection stayed open for a second call: %+v", got)
	}
}

func TestACallThatWaitsThroughADrainIsSafeToRepeat(t *testing.T) {
	t.Parallel()
	target, _, _ := gated()
	r := newRig(t, "max_active: 1", target).start("drain_delay: 1ms\nshutdown_timeout: 2s")
	r.later("a", "/slow")
	r.awaitCall()
	waiting := r.later("a", "/")
	r.await(1, 1)
	r.stop()
	r.want(<-waiting, http.StatusServiceUnavailable, "SHUTTING_DOWN")
}
