package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// One slot passes from call to call as its permit expires. A holder that counts
// from its send time plus waited must never believe in more time than it has.
func TestPermitsReportTheServerSideWait(t *testing.T) {
	t.Parallel()
	c, err := client.Dial(startNode(t, withPolicy(t, wide(1))).GRPCAddr(), client.WithSession())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	req := &admitv1.AcquireRequest{Pool: "wide", Tenant: "a", Ttl: durationpb.New(time.Second), MaxWait: durationpb.New(time.Minute)}
	sent := time.Now()
	check := func(name string, p *admitv1.Permit) {
		t.Helper()
		if waited := p.GetWaited().AsDuration(); waited <= 0 || waited > time.Since(sent) {
			t.Errorf("%s took %v and reports a wait of %v", name, time.Since(sent), waited)
		}
		sent = time.Now()
	}
	batch, err := c.Admission().BatchAcquire(soon(t), &admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{req, req}})
	if err != nil {
		t.Fatal(err)
	}
	first, second := batch.Results[0].GetResponse().GetDecision().GetPermit(), batch.Results[1].GetResponse().GetDecision().GetPermit()
	if gap := second.GetWaited().AsDuration() - first.GetWaited().AsDuration(); gap < time.Second {
		t.Errorf("two 1s leases of one slot start %v apart", gap)
	}
	check("batch", second)
	for name, calls := range map[string]client.PermitCalls{"unary": c.Admission(), "session": c.Permits()} {
		resp, err := calls.Acquire(soon(t), req)
		if err != nil {
			t.Fatal(err)
		}
		check(name, resp.GetDecision().GetPermit())
	}
	if _, err := c.DueWork().Schedule(soon(t), &admitv1.ScheduleRequest{Pool: "wide", Entries: []*admitv1.EntrySpec{{Tenant: "a", Key: "k"}}}); err != nil {
		t.Fatal(err)
	}
	due, err := c.Admission().NextDue(soon(t), &admitv1.NextDueRequest{Pool: "wide", MaxWait: req.MaxWait})
	if len(due.GetClaims()) != 1 {
		t.Fatalf("got %v, %v", due, err)
	}
	check("poll", due.Claims[0].Permit)
}

func TestALargeBatchFitsADefaultClient(t *testing.T) {
	t.Parallel()
	// Long names and large numbers keep the response well over the limit, whatever the times in it.
	policy := "pools:\n- name: p\n  buckets:\n"
	for i := range 32 {
		policy += fmt.Sprintf("  - {name: b%063d, scope: POOL, capacity: 1000000000000000, refill: 100000000, period: 1h}\n", i)
	}
	policy += "  lanes:\n"
	for i := range 16 {
		policy += fmt.Sprintf("  - {name: l%063d}\n", i)
	}
	reqs := slices.Repeat([]*admitv1.AcquireRequest{{Pool: "p", Tenant: "a", Cost: new(int64(1e14))}}, 1000)
	stub := admitv1.NewAdmissionServiceClient(dial(t, startNode(t, withPolicy(t, policy))))
	resp, err := stub.BatchAcquire(soon(t), &admitv1.BatchAcquireRequest{Requests: reqs})
	var granted, truncated int
	for _, r := range resp.GetResults() {
		switch d := r.GetResponse().GetDecision(); {
		case d.GetPermit() != nil:
			granted++
		case d.GetShed().GetTruncated() != (len(d.GetShed().GetBlocking()) < 32):
			t.Fatalf("wrong truncated flag: %v", d)
		case d.GetShed().GetTruncated():
			truncated++
		}
	}
	if granted != 10 || truncated == 0 {
		t.Errorf("%d granted and %d truncated, %v; want 10 and some", granted, truncated, err)
	}
}

func TestSharesAndClientCallsReturnShedding(t *testing.T) {
	t.Parallel()
	policy := "pools:\n- name: p\n  buckets:\n  - {name: b, scope: POOL, capacity: 100, refill: 1, period: 1h, share: {max: 10}}\n"
	c, err := client.Dial(startNode(t, withPolicy(t, policy)).GRPCAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	check := func(name string, s *admitv1.Shedding, err error) {
		t.Helper()
		if len(s.GetLanes()) != 1 {
			t.Fatalf("%s: shedding %v, %v", name, s, err)
		}
	}
	for _, name := range []string{"granted share", "refused share"} {
		resp, err := admitv1alpha1.NewShareServiceClient(c.Conn()).LeaseShare(soon(t), &admitv1alpha1.LeaseShareRequest{
			Pool: "p", Tenant: "a", Tokens: 10, Node: &admitv1.NodeShare{Id: "n", Owned: 1, Total: 1},
		})
		check(name, resp.GetShedding(), err)
	}
	d, err := c.Acquire(soon(t), client.Work{Pool: "p", Tenant: "a"})
	check("Acquire", d.Shedding, err)
	check("Permit", d.Permit.Shedding, nil)
	_, s, err := c.RenewWithShedding(soon(t), 0, d.Permit.Token)
	check("Renew", s, err)
	_, s, err = c.ReleaseWithShedding(soon(t), d.Permit.Token, client.Release{})
	check("Release", s, err)
}
