package proxy_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// team has the callers alice and bob. Its target keeps the calls to ?slow until the test ends.
type team struct {
	*rig
	callers sync.WaitGroup
	refused atomic.Int64
}

// newTeam has a tenant budget for teamTokens, and personal ones for 100.
func newTeam(t *testing.T, teamTokens int, pool, settings string) *team {
	gate := make(chan struct{})
	r := newRig(t, fmt.Sprintf(`%s buckets: [{name: team, scope: TENANT, capacity: %d, window: MONTH, meter: output},
		{name: own, scope: KEY, key: user, capacity: 100, window: MONTH, meter: output}]`, pool, teamTokens), func(w http.ResponseWriter, req *http.Request) {
		if req.URL.RawQuery == "slow" {
			<-gate
		}
		reply(200, "application/json", `{"usage": {"completion_tokens": 0}}`)(w, req)
	})
	keys := namedKey("alice", "alice", "tenant=acme") + namedKey("bob", "bob", "tenant=acme")
	m := &team{rig: r.start("provider: openai\nkeys: [{name: user, caller: true}]\nkeys_file: " + r.file("keys", keys) + "\n" + settings)}
	t.Cleanup(func() {
		close(gate)
		m.callers.Wait()
	})
	return m
}

// call has a body of 1,000 bytes.
func (m *team) call(caller, query string, maxTokens int) response {
	return m.do(http.MethodPost, completions+query, fmt.Sprintf("%-1000s", asking(maxTokens)), "Api-Key: "+caller)
}

// send starts a slow call, and returns once it runs, waits or has been refused.
func (m *team) send(caller string, maxTokens int) {
	m.t.Helper()
	arrived := func() int64 {
		left := m.calls.Load() + m.refused.Load() // read first, or a call that stops waiting could count twice
		var waiting int64
		_, rest, _ := strings.Cut(m.monitoring("/metrics").body, `admit_proxy_waiting{route="/"} `)
		fmt.Sscan(rest, &waiting)
		return waiting + left
	}
	before := arrived()
	m.callers.Go(func() {
		if m.call(caller, "?slow", maxTokens).status == http.StatusTooManyRequests {
			m.refused.Add(1)
		}
	})
	m.eventually("the call has arrived", func() bool { return arrived() > before })
}

func TestOneCallersBacklogLeavesRoomForItsTeam(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"max_buffer_bytes: 16016\nmax_body_bytes: 1000", "max_waiting: 16", "max_requests: 16"} {
		m := newTeam(t, 1000, "", settings)
		m.send("alice", 100)
		m.awaitCall()
		for range 9 {
			m.send("alice", 100)
		}
		m.await(1, 3)
		if settings == "max_requests: 16" {
			m.want(m.do(http.MethodGet, budgetPath, "", "Api-Key: alice"), http.StatusTooManyRequests, "QUEUE_FULL")
			m.want(m.do(http.MethodGet, budgetPath, "", "Api-Key: bob"), http.StatusOK, "")
		}
		m.want(m.call("bob", "", 100), http.StatusOK, "")
	}
}

func TestOneCallersBacklogLeavesRoomInItsTeamsQueue(t *testing.T) {
	t.Parallel()
	m := newTeam(t, 1000, "limits: {waiting_per_tenant: 4},", "")
	for i, caller := range []string{"alice", "bob"} {
		m.send(caller, 100)
		m.eventually("it runs", func() bool { return m.calls.Load() > int64(i) })
	}
	for range 6 {
		m.send("alice", 100)
	}
	m.eventually("four are refused", func() bool { return m.refused.Load() == 4 })
	m.await(2, 2)
	m.send("bob", 100)
	m.await(2, 3)
}

func TestACallThatRunsAloneOnItsOwnBudgetLetsItsTeamPass(t *testing.T) {
	t.Parallel()
	m := newTeam(t, 150, "", "max_wait: 20s")
	m.send("alice", 10)
	m.awaitCall()
	m.send("alice", 500)
	m.await(1, 1)
	m.want(m.call("bob", "", 10), http.StatusOK, "")
	m.await(1, 1) // hers has not timed out
}
