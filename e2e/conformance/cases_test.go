package conformance

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

type testCase struct {
	name   string
	deploy func(*testing.T) deployment
	pool   string // policy settings
	run    func(*fixture)
}

const (
	// longLeases keeps expiry from hiding a missing release.
	longLeases = "permit_ttl: 1h, "
	oneSlot    = longLeases + "max_active: 1, "
	twoTokens  = "buckets: [{name: provider, scope: POOL, capacity: 2, refill: 1, period: 2h, charge: COST}], "
	manyTokens = "buckets: [{name: provider, scope: POOL, capacity: 100, refill: 100, period: 1s}], "
	oneRun     = "buckets: [{name: quota, scope: TENANT, capacity: 1, window: MONTH}], "
	slowRetry  = "retry: {base: 1h, max: 1h}, "

	// shortTTL is for leases that a case outlasts, in seconds.
	shortTTL = 4
)

// cases lists the slowest first.
var cases = []testCase{
	{"frozen leader", leaderFault((*harness.Node).Freeze), longLeases + "events: {}", failover},
	{"killed leader", leaderFault((*harness.Node).Kill), longLeases + "events: {}", failover},
	{"cut-off node behind a load balancer", loadBalancer, longLeases + "events: {}", survivesFault},
	{"frozen node behind a load balancer", frozenBehindBalancer, oneSlot, leavesFrozenNode},
	{"restore with an old member left", restoredCluster, manyTokens, survivesRestore},
	{"two clusters in one list", splitCluster, longLeases + manyTokens + "events: {}", refusesTwoClusters},
	{"rotated credentials", rotatingNode, longLeases + "events: {}", survivesFault},
	{"token that a node gets late", lateTokenNode, longLeases, lateToken},
	{"middleware fails open", singleNode, twoTokens, middlewareOutage(true)},
	{"middleware fails closed", singleNode, twoTokens, middlewareOutage(false)},
	{"request outlasts its lease", singleNode, oneSlot, requestInOutage},
	{"proxy variables", behindProxy, twoTokens, denial},
	{"shared call", singleNode, sharedCalls, sharedCall},
	{"shared call by socket", sidecarSocket, sharedCalls, sharedCall},
	{"late claim", singleNode, oneSlot, lateClaim},
	{"late permit", singleNode, oneSlot, latePermit},
	{"long wait", singleNode, oneSlot, longWait},
	{"lost lease", singleNode, oneSlot, lostLease},
	{"cut-off claim", singleNode, oneSlot + slowRetry, cutOffClaim},
	{"late costs", singleNode, oneSlot + budget, lateCosts},
	{"cost if lost", directNode, longLeases + meteredBudgets, costIfLost},
	{"cost if lost by socket", sidecarSocket, longLeases + meteredBudgets, costIfLost},
	{"small burst", directNode, longLeases + "max_active: 10", burst(200)},
	{"shutdown", singleNode, longLeases, shutdown},
	{"unscheduled claim", singleNode, oneSlot, unscheduledClaim},
	{"shutdown in a poll", singleNode, oneSlot, shutdownInPoll},
	{"lost responses", singleNode, oneSlot + twoTokens, lostResponses},
	{"claim outcomes", singleNode, oneSlot + manyTokens + slowRetry, claimOutcomes},
	{"grouped error", singleNode, oneSlot + manyTokens + slowRetry, groupedError},
	{"next runs", singleNode, oneSlot + manyTokens, nextRuns},
	{"next runs by socket", sidecarSocket, oneSlot + manyTokens, nextRuns},
	{"returned outcomes", singleNode, oneSlot + slowRetry, returnedOutcomes},
	{"refunded snooze", singleNode, oneSlot + oneRun, refundedSnooze},
	{"refunded snooze by socket", sidecarSocket, oneSlot + oneRun, refundedSnooze},
	{"refused fan-out", singleNode, oneSlot + slowRetry, refusedFanOut(false, "DEAD DEAD")},
	{"refused fan-out with dedupe", singleNode, oneSlot + slowRetry, refusedFanOut(true, "QUEUED FAILED")},
	{"deletion from the tenant's own job", singleNode, oneSlot, deletionFromOwnJob},
	{"one cancel in a shared call", singleNode, sharedCalls, cancelInSharedCall},
	{"snoozed shared call", singleNode, sharedCalls, sharedCallRunsAgain("snoozed_until")},
	{"next run of a shared call", singleNode, sharedCalls, sharedCallRunsAgain("again")},
	{"group of misses", singleNode, oneSlot + slowRetry, groupOfMisses},
	{"misspelt key", singleNode, "buckets: [{name: user, scope: KEY, key: user, capacity: 1, refill: 1, period: 2h}]", misspeltKey},
	{"throttled shared call", singleNode, sharedCalls, throttledSharedCall},
	{"costs by meter", singleNode, longLeases + twoMeters, costsByMeter},
	{"schedule during a run", singleNode, longLeases + "tenants: {defaults: {max_active: 2}}", scheduleDuringRun},
	{"refused jobs", singleNode, "limits: {entries_per_tenant: 2}", refusedJobs},
	{"run now", singleNode, oneSlot, runNow},
	{"batch", singleNode, oneSlot + "lanes: [{name: bulk, batch: {size: 3, only: true}}]", batch},
	{"event consumer over TLS", secureNode, "events: {max_count: 5}", eventConsumer},
	{"lost publish response", singleNode, "events: {}", lostPublishResponse},
	{"denial over TLS", secureNode, twoTokens, denial},
	{"permit outcomes by socket", sidecarSocket, oneSlot + manyTokens, permitOutcomes},
}

// A held permit, an open poll, an event stream and new calls all survive the loss of the leader.
func failover(f *fixture) {
	const ttl = 24
	f.do(command{Op: "work", ID: "worker", Concurrency: 2})
	f.do(scheduleNow("before"), "before ok", "before#1 started")
	continueWatch := f.startWatch()
	f.do(command{Op: "permit", ID: "held", TTL: ttl}, "held started")
	firstLeaseOver := time.After(ttl * time.Second)

	f.injectFault()
	f.do(scheduleNow("after"))
	f.finish("before#1", "done")
	f.do(command{Op: "permit", ID: "new"}, "new started", "after ok", "after#1 started")
	f.finish("new", "done", "new ok")
	f.finish("after#1", "done")
	continueWatch()
	<-firstLeaseOver
	f.finish("held", "done", "held ok")
	f.do(command{Op: "stop"}, "stopping", "worker ok", "watch ok")
	f.expectEntry("before", "gone")
	f.expectEntry("after", "gone")
}

// A claim that expired in transit never reaches the handler.
func lateClaim(f *fixture) {
	f.schedule("job")
	response := f.proxy.holdNext("NextDue")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1, TTL: shortTTL})
	f.expectEntry("job", "QUEUED EXPIRED")
	response.deliver()
	f.finish("job#2", "done", "job#2 started")
	f.stopWorker()
	f.expectEntry("job", "gone")
}

// A permit that expired in transit is replaced before the work starts.
func latePermit(f *fixture) {
	response := f.proxy.holdNext("Acquire")
	f.do(command{Op: "permit", ID: "a", TTL: shortTTL, Wait: 60})
	response.await(f.t)
	f.expectDecision("other", "granted")
	response.deliver()
	f.finish("a", "done", "a started", "a ok")
	f.expectDecision("a", "DUPLICATE")
}

// A wait may exceed the API's 60 s, and time in the queue does not count against the lease.
func longWait(f *fixture) {
	f.do(command{Op: "permit", ID: "a"}, "a started")
	f.do(command{Op: "permit", ID: "b", TTL: shortTTL, Wait: 3600})
	time.Sleep(shortTTL * time.Second)
	f.finish("a", "done", "a ok", "b started")
	f.finish("b", "done", "b ok")
}

// Work is interrupted when renewals get no response, and does not count as done.
func lostLease(f *fixture) {
	f.do(command{Op: "permit", ID: "a", TTL: shortTTL}, "a started")
	f.proxy.blocked.Store("Renew", true)
	f.expect("a interrupted")
	f.expectDecision("other", "granted")
	f.finish("a", "done", "a lost")
	f.expectDecision("a", "granted")
}

// A job without a lock key goes on while renewals get no response, until a node reports it lost.
func cutOffClaim(f *fixture) {
	f.schedule("job")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1, TTL: shortTTL}, "job#1 started")
	f.proxy.blocked.Store("Renew", true)
	f.expectEntry("job", "QUEUED EXPIRED")
	f.do(command{Op: "stop"}, "stopping") // an interruption would have been printed first
	f.proxy.blocked.Clear()
	f.expect("job#1 interrupted")
	f.finish("job#1", "failed", "worker ok")
}

func unscheduledClaim(f *fixture) {
	f.schedule("job")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1, TTL: shortTTL}, "job#1 started")
	_, err := f.admin.DueWork().Unschedule(f.t.Context(), &admitv1.UnscheduleRequest{Pool: f.pool, Tenant: "acme", Key: "job"})
	check(f.t, err)
	f.expect("job#1 interrupted")
	f.finish("job#1", "done")
	f.do(scheduleNow("next"), "next ok", "next#1 started")
	f.finish("next#1", "done")
	f.stopWorker()
}

// A stopping worker renews and finishes its jobs, and starts no more.
func shutdown(f *fixture) {
	f.schedule("a", "b")
	f.do(command{Op: "work", ID: "worker", Concurrency: 2, TTL: 2 * shortTTL}, "a#1 started", "b#1 started")
	f.schedule("c")
	f.do(command{Op: "stop"}, "stopping")
	f.finish("a#1", "done")
	f.proxy.seen.Clear()
	f.awaitCall("Renew")
	f.finish("b#1", "done", "worker ok")
	f.expectEntry("a", "gone")
	f.expectEntry("b", "gone")
	f.expectEntry("c", "QUEUED")
}

// A stopping worker returns a claim that it has not yet received.
func shutdownInPoll(f *fixture) {
	f.schedule("job")
	response := f.proxy.holdNext("NextDue")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1})
	response.await(f.t)
	f.stopWorker()
	f.expectEntry("job", "QUEUED")
}

// Each call takes effect once. The pool has no slot or bucket token for a repeat.
func lostResponses(f *fixture) {
	for _, method := range []string{"Acquire", "Renew", "Release", "NextDue"} {
		f.proxy.holdNext(method).drop()
	}
	f.do(command{Op: "permit", ID: "a", TTL: 2 * shortTTL}, "a started")
	f.awaitCall("Renew")
	f.awaitCall("Renew")
	f.finish("a", "done", "a ok")

	// The job is claimed and finished before Schedule is retried.
	response := f.proxy.holdNext("Schedule")
	f.do(scheduleNow("job"))
	response.await(f.t)
	f.proxy.blocked.Store("Schedule", true)
	f.do(command{Op: "work", ID: "worker", Concurrency: 1}, "job#1 started")
	f.finish("job#1", "done")
	f.expectEntry("job", "gone")
	f.proxy.blocked.Clear()
	response.drop()
	f.expect("job ok")
	f.stopWorker()
	f.expectEntry("job", "gone")
}

// An error uses an attempt. A provider's 429 does not, and pauses the bucket.
func claimOutcomes(f *fixture) {
	tomorrow := time.Now().Add(24 * time.Hour).Unix()
	f.do(command{Op: "schedule", ID: "tomorrow", At: tomorrow}, "tomorrow ok")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1})
	for _, outcome := range []string{"done", "failed", "throttled"} {
		f.do(scheduleNow(outcome), outcome+" ok", outcome+"#1 started")
		f.finish(outcome+"#1", outcome)
	}
	f.stopWorker()
	f.expectEntry("done", "gone")
	f.expectEntry("failed", "QUEUED FAILED")
	f.expectEntry("throttled", "QUEUED")
	f.expectDecision("other", "PROVIDER_PAUSED")
	if got := f.entry("tomorrow").GetDueAt().GetSeconds(); got != tomorrow {
		f.t.Errorf("due at %d, want %d", got, tomorrow)
	}
}

// A 429 decides the outcome of a group of errors, wherever it is in the group.
func groupedError(f *fixture) {
	f.schedule("job")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1}, "job#1 started")
	f.finish("job#1", "grouped")
	f.stopWorker()
	f.expectEntry("job", "QUEUED")
	f.expectDecision("other", "PROVIDER_PAUSED")
}

func groupOfMisses(f *fixture) {
	f.schedule("job")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1}, "job#1 started")
	f.finish("job#1", "nothing")
	f.stopWorker()
	if slices.Contains(f.cmd.Args, pythonDir+"tests/conformance_driver.py") {
		f.expectEntry("job", "QUEUED FAILED") // a task group has cancelled the rest of the work
		return
	}
	f.expectEntry("job", "gone")
}

func misspeltKey(f *fixture) {
	f.do(command{Op: "take", ID: "a", Key: "usr"}, "a invalid")
	f.do(command{Op: "take", ID: "b", Key: "user"}, "b ok")
}

func permitOutcomes(f *fixture) {
	for _, step := range []struct{ outcome, result, next string }{
		{"done", "ok", "DUPLICATE"},
		{"failed", "failed", "granted"},
		{"throttled", "throttled", "PROVIDER_PAUSED"},
	} {
		id := step.outcome
		f.do(command{Op: "permit", ID: id}, id+" started")
		f.finish(id, step.outcome, id+" "+step.result)
		f.expectDecision(id, step.next)
	}
}

func batch(f *fixture) {
	f.schedule("a", "b", "c")
	f.do(command{Op: "batch", ID: "worker", Concurrency: 3}, "a#1+b#1+c#1 started")
	f.finish("a#1+b#1+c#1", "done")
	f.stopWorker()
	for _, key := range []string{"a", "b", "c"} {
		f.expectEntry(key, "gone")
	}
}

func denial(f *fixture) {
	const shed = " shed POOL_RATE limit=provider retry=2h lanes=1"
	f.do(command{Op: "take", ID: "a"}, "a ok")
	f.do(command{Op: "take", ID: "b"}, "b ok")
	f.do(command{Op: "take", ID: "c"}, "c"+shed)
	f.do(command{Op: "permit", ID: "d"}, "d"+shed)
}
