package node

import (
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/raftstore"
)

// leaderWait is how long a probe waits for a leader. A leadership transfer can briefly leave no node
// ready, and a gateway that probed just then would mark the whole cluster as down.
const leaderWait = time.Second

// readyz serves /readyz. With ?voter, it also returns 503 until the node is a voter, so that a rolling
// restart does not count a learner as part of the quorum.
func (n *Node) readyz(w http.ResponseWriter, r *http.Request) {
	ready := n.probeReady()
	switch {
	case n.draining.Load():
		writeText(w, http.StatusServiceUnavailable, "draining")
	case !n.started.Load():
		writeText(w, http.StatusServiceUnavailable, n.startingText())
	case n.store.Stalled():
		writeText(w, http.StatusServiceUnavailable, "this node cannot commit; see its log")
	case !ready && n.store.Leader().NodeID == "":
		writeText(w, http.StatusServiceUnavailable, "this node knows of no leader")
	case n.server.LeaderUnreachable():
		writeText(w, http.StatusServiceUnavailable, "this node cannot connect to the leader's API; see its log")
	case !ready:
		writeText(w, http.StatusServiceUnavailable, "this node has not caught up with the leader")
	case r.URL.Query().Has("voter") && !n.store.IsVoter():
		writeText(w, http.StatusServiceUnavailable, "this node is not a voter")
	default:
		writeText(w, http.StatusOK, "ready")
	}
}

// startingText says why the node has not started, if waiting may not help.
func (n *Node) startingText() string {
	if n.api.Load() != nil { // the store is open
		if old, ok := errors.AsType[*raftstore.OldDataError](n.store.Readable()); ok {
			return old.Error()
		}
	}
	return "starting"
}

func (n *Node) healthcheck(w http.ResponseWriter, _ *http.Request) {
	ready := n.probeReady()
	if !ready {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	_, _ = io.WriteString(w, "OK") // without a newline, for probes that compare the body
}

// ready reports whether the node can serve a call now.
func (n *Node) ready() bool {
	return n.inService() && n.store.Leader().NodeID != "" && n.store.Ready()
}

// inService returns false if the node is starting, draining, stalled or unable to reach the leader's API.
// A probe fails at once in those states, instead of waiting for leaderWait.
func (n *Node) inService() bool {
	return n.started.Load() && !n.draining.Load() && !n.store.Stalled() && !n.server.LeaderUnreachable()
}

func (n *Node) readyGauge() prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "admit_ready", Help: "1 while this node can serve calls, as /readyz reports, else 0."}
	return prometheus.NewGaugeFunc(opts, func() float64 {
		if n.ready() {
			return 1
		}
		return 0
	})
}

// probeReady reports whether the node is ready. It waits up to leaderWait if the node knows of no leader,
// or has not caught up with it.
func (n *Node) probeReady() bool {
	timeout := time.After(leaderWait)
	for n.inService() {
		changed := n.store.ReadyChanged()
		if n.ready() {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		}
	}
	return false
}
