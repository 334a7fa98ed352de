package server

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/memguard"
)

// smallNode is a server with a memory limit of 4 MB, whose collector runs only in measure.
type smallNode struct {
	*harness
	t     *testing.T
	store *apitest.Store
	heap  atomic.Pointer[memguard.Heap]
}

const smallLimit = 4_000_000

func startSmallNode(t *testing.T) *smallNode {
	n := &smallNode{t: t, store: apitest.NewStore()}
	n.heap.Store(&memguard.Heap{Limit: smallLimit, Allocated: math.MaxInt64})
	n.harness = startWith(t, n.store, Options{readHeap: func() memguard.Heap { return *n.heap.Load() }}, insecure.NewCredentials())
	policy := apitest.Policy()
	policy.Pools = append(policy.Pools, &admitv1.Pool{Name: "other"})
	if _, err := n.Policy.ApplyPolicy(apitest.Soon(t), &admitv1.ApplyPolicyRequest{Policy: policy}); err != nil {
		t.Fatal(err)
	}
	return n
}

func (n *smallNode) measure(livePercent int64) {
	heap := *n.heap.Load()
	heap.Live = smallLimit / 100 * livePercent
	heap.Collections++
	n.heap.Store(&heap)
}

// schedule returns the status of each job, separated by spaces.
func (n *smallNode) schedule(pool, requestID string, jobs ...*admitv1.EntrySpec) string {
	n.t.Helper()
	resp, err := n.Due.Schedule(apitest.Soon(n.t), &admitv1.ScheduleRequest{Pool: pool, RequestId: requestID, Entries: jobs})
	if err != nil {
		n.t.Fatal(err)
	}
	var statuses []string
	for _, r := range resp.GetResults() {
		statuses = append(statuses, strings.TrimPrefix(r.GetStatus().String(), "STATUS_"))
		named := r.GetReason() == admitv1.Reason_REASON_QUEUE_FULL && strings.Contains(r.GetError().GetMessage(), "short of memory")
		if r.GetStatus() == admitv1.ScheduleResult_STATUS_SHED && !named {
			n.t.Fatalf("the refusal does not name its cause: %v", r)
		}
	}
	return strings.Join(statuses, " ")
}

func (n *smallNode) expect(want, pool, requestID string, jobs ...*admitv1.EntrySpec) {
	n.t.Helper()
	if got := n.schedule(pool, requestID, jobs...); got != want {
		n.t.Errorf("got %s, want %s", got, want)
	}
}

// fill schedules jobs until one is refused, and returns how many were accepted.
func (n *smallNode) fill(job func(id string) *admitv1.EntrySpec) int {
	n.t.Helper()
	for i := range 10_000 {
		if n.schedule("email", "", job(fmt.Sprint(i))) == "SHED" {
			return i
		}
	}
	n.t.Fatal("no job was refused")
	return 0
}

func (n *smallNode) jobBytes() (bytes int64) {
	n.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { bytes = st.JobBytes() })
	return bytes
}

func orderedJob(tenant, key, lock string) *admitv1.EntrySpec {
	return &admitv1.EntrySpec{Tenant: tenant, Key: key, LockKey: lock, Ordered: true}
}

func TestMemoryRefusesTheLargestTenantUntilItDrains(t *testing.T) {
	n := startSmallNode(t)
	accepted := n.fill(func(id string) *admitv1.EntrySpec { return orderedJob("big", id, id) })
	if got := n.jobBytes(); got < smallLimit*40/100 || got > smallLimit*46/100 {
		t.Errorf("refused at %d bytes of %d", got, smallLimit)
	}
	n.expect("SHED", "other", "", orderedJob("big", "new", "new"))
	n.expect("UNCHANGED SHED SCHEDULED SHED", "email", "",
		orderedJob("big", "0", "0"), orderedJob("big", "new", "1"), orderedJob("small", "new", "1"), orderedJob("big", "1", "1"))
	for i := range accepted {
		if _, err := n.Due.Unschedule(apitest.Soon(t), &admitv1.UnscheduleRequest{Pool: "email", Tenant: "big", Key: fmt.Sprint(i)}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.Due.Unschedule(apitest.Soon(t), &admitv1.UnscheduleRequest{Pool: "email", Tenant: "small", Key: "new"}); err != nil {
		t.Fatal(err)
	}
	if got := n.jobBytes(); got != 0 {
		t.Errorf("no jobs take %d bytes", got)
	}
	n.expect("SCHEDULED", "email", "", orderedJob("big", "new", "new"))
}

// A call that fits when it arrives is reserved whole, so it can take its tenant past the point where single jobs stop.
func TestMemoryStopsLargeCallsWithinOneCallOfSingleJobs(t *testing.T) {
	const callSize = 50
	single := startSmallNode(t)
	accepted := single.fill(func(id string) *admitv1.EntrySpec { return orderedJob("big", id, id) })

	n := startSmallNode(t)
	for call := range 2 * accepted / callSize {
		var jobs []*admitv1.EntrySpec
		for i := range callSize {
			id := fmt.Sprint(call*callSize + i)
			jobs = append(jobs, orderedJob("big", id, id))
		}
		n.schedule("email", "", jobs...)
	}
	got, want := n.jobBytes(), single.jobBytes()
	if oneCall := want / int64(accepted) * callSize; got < want || got > want+oneCall {
		t.Errorf("large calls stopped at %d bytes, and single jobs at %d", got, want)
	}
}

func TestMemoryStopsManySmallTenantsAndUrgentJobsLast(t *testing.T) {
	n := startSmallNode(t)
	for _, c := range []struct {
		category string
		percent  int64
	}{{"newsletter", 55}, {"otp", 60}} {
		n.fill(func(id string) *admitv1.EntrySpec {
			return &admitv1.EntrySpec{Tenant: c.category + id, Key: id, Category: c.category}
		})
		if got := n.jobBytes(); got < smallLimit*(c.percent-2)/100 || got > smallLimit*c.percent/100 {
			t.Errorf("%s was refused at %d bytes of %d", c.category, got, smallLimit)
		}
	}
}

func TestMemoryRefusalKeepsWhatAnEarlierAttemptScheduled(t *testing.T) {
	n := startSmallNode(t)
	jobs := []*admitv1.EntrySpec{{Tenant: "a", Key: "bulk", Category: "newsletter"}, {Tenant: "a", Key: "urgent", Category: "otp"}}
	for i := range 250 { // more than the floor
		n.expect("SCHEDULED", "email", "", orderedJob("b", fmt.Sprint(i), fmt.Sprint(i)))
	}
	n.measure(56)
	n.expect("SHED SCHEDULED", "email", "id", jobs...)
	if _, err := n.Due.Unschedule(apitest.Soon(t), &admitv1.UnscheduleRequest{Pool: "email", Tenant: "a", Key: "urgent"}); err != nil {
		t.Fatal(err)
	}
	n.measure(70)
	n.expect("SHED SCHEDULED", "email", "id", jobs...)
	n.measure(10)
	n.expect("SCHEDULED SCHEDULED", "email", "id", jobs...)
}

func TestMemoryRefusesOtherStateAndNoAcquire(t *testing.T) {
	n := startSmallNode(t)
	n.measure(70)
	ctx := apitest.Soon(t)
	_, err := n.Due.Redrive(ctx, &admitv1.RedriveRequest{Pool: "email"})
	if got := tell(t, err); got.reason != "LIMIT_REACHED" || got.meta["limit"] != "memory" {
		t.Errorf("Redrive: %+v", got)
	}
	guarded := n.server.router.store
	_, err = guarded.Do(ctx, raftstore.Request{Op: &admission.Publish{Pool: "email", Events: make([]admission.EventSpec, 1)}})
	if got := tell(t, statusError(err, false)); got.code != codes.ResourceExhausted || got.retry != memoryRetry || !strings.Contains(got.text, "short of memory") {
		t.Errorf("Publish: %+v", got)
	}
	for _, remove := range []bool{false, true} {
		put := &admission.PutTenants{Pool: "email", Rows: []admission.TenantPut{{Tenant: admission.TenantPolicy{ID: "a"}, Remove: remove}}}
		if _, err := guarded.Do(ctx, raftstore.Request{Op: put}); err != nil {
			t.Errorf("PutTenants of one tenant: %v", err)
		}
		put.Rows = append(put.Rows, admission.TenantPut{Tenant: admission.TenantPolicy{ID: "b"}, Remove: remove})
		if _, err := guarded.Do(ctx, raftstore.Request{Op: put}); (err == nil) != remove {
			t.Errorf("PutTenants with remove %v: %v", remove, err)
		}
	}
	resp, err := n.AdmissionServiceClient.Acquire(ctx, &admitv1.AcquireRequest{Pool: "email", Tenant: "a", Category: "otp"})
	if resp.GetDecision().GetPermit() == nil {
		t.Errorf("Acquire: %v, %v", resp, err)
	}
}

func TestMemoryThatJobsDoNotHoldStopsNoSmallTenant(t *testing.T) {
	n := startSmallNode(t)
	n.measure(70)
	n.expect("SCHEDULED", "email", "", &admitv1.EntrySpec{Tenant: "small", Key: "k", Category: "newsletter"})
	n.fill(func(id string) *admitv1.EntrySpec { return orderedJob("tenant-"+id, id, id) })
	if got := n.jobBytes(); got > smallLimit/20 {
		t.Errorf("jobs took %d bytes of %d", got, smallLimit)
	}
}

func TestMemoryCountsJobsInFlight(t *testing.T) {
	n := startSmallNode(t)
	n.measure(50)
	var jobs []*admitv1.EntrySpec
	for i := range 1000 {
		jobs = append(jobs, orderedJob(fmt.Sprint("tenant-", i), "key", "lock"))
	}
	n.schedule("email", "", jobs...)
	if got := n.jobBytes(); got == 0 || got > smallLimit/10 {
		t.Errorf("one call added %d bytes, with %d free", got, smallLimit/10)
	}
}
