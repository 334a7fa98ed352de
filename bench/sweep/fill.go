package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/bench/system"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fill gives a node n queued jobs, n events, n/2 dead letters, n/2 keys with usage, and n/10 each of tenant overrides
// and live permits. Half of the jobs are ordered, in one group of the tenant "big". The rest belong to n/10 tenants.
// There are also n/10 jobs that wait for a retry, two groups of n/20 jobs for each driver, and a backlog in each pool
// that the drivers or admitctl work on. In the pool "hosts", every second job is for one host that is at its limit.
func fill(ctx context.Context, addr string, n int) error {
	conn, err := system.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	due, admission := admitv1.NewDueWorkServiceClient(conn), admitv1.NewAdmissionServiceClient(conn)
	tenant := func(i int) string { return fmt.Sprint("t", i%(n/10)) }
	job := func(i int) *admitv1.EntrySpec {
		return &admitv1.EntrySpec{Tenant: tenant(i), Key: fmt.Sprint("job-", i)}
	}
	ordered := func(i int) *admitv1.EntrySpec {
		return &admitv1.EntrySpec{Tenant: "big", Key: fmt.Sprint("job-", i), Group: "run", LockKey: fmt.Sprint("order-", i), Ordered: true}
	}
	owners := append([]string{"admitctl"}, sdks...)
	grouped := func(i int) *admitv1.EntrySpec {
		return &admitv1.EntrySpec{Tenant: owners[i/2%len(owners)], Key: fmt.Sprint("job-", i), Group: []string{keptGroup, cancelledGroup}[i%2]}
	}
	forHost := func(i int) *admitv1.EntrySpec {
		e := job(i)
		e.Keys = map[string]string{"host": fmt.Sprint("h", i%2*i)}
		return e
	}
	inLane := func(i int) *admitv1.EntrySpec {
		e := job(i)
		e.Category = []string{"urgent", "bulk"}[i%2]
		return e
	}
	backlog := n/5 + 3*len(sdks)*(repeats(n)+2*workers)
	schedule := func(pool string) func([]*admitv1.EntrySpec) error {
		return func(jobs []*admitv1.EntrySpec) error {
			resp, err := due.Schedule(ctx, &admitv1.ScheduleRequest{Pool: pool, Entries: jobs})
			for _, r := range resp.GetResults() {
				if r.GetStatus() != admitv1.ScheduleResult_STATUS_SCHEDULED {
					return fmt.Errorf("schedule in pool %s: %v", pool, r)
				}
			}
			return err
		}
	}
	acquire := func(requests []*admitv1.AcquireRequest) error {
		_, err := admission.BatchAcquire(ctx, &admitv1.BatchAcquireRequest{Requests: requests})
		return err
	}
	return errors.Join(
		inBatches(n/2, ordered, schedule("jobs")),
		inBatches(n/2, job, schedule("jobs")),
		inBatches(1, job, schedule("small")),
		inBatches(n/2, job, schedule("dead")),
		failJobs(ctx, admission, "dead", n/2),
		inBatches(n/10, job, schedule("retries")),
		failJobs(ctx, admission, "retries", n/10),
		inBatches(len(owners)*n/10, grouped, schedule("groups")),
		inBatches(backlog, job, schedule("plain")),
		inBatches(tasks(n), func(i int) *admitv1.EntrySpec {
			return &admitv1.EntrySpec{Tenant: "one", Key: fmt.Sprint(i)}
		}, schedule("commands")),
		inBatches(backlog, forHost, schedule("hosts")),
		inBatches(backlog, inLane, schedule("shares")),
		inBatches(n, func(i int) *admitv1.EventSpec {
			return &admitv1.EventSpec{Id: fmt.Sprint(i), Type: "order.paid", Tenant: tenant(i)}
		}, func(events []*admitv1.EventSpec) error {
			_, err := admitv1.NewEventServiceClient(conn).Publish(ctx, &admitv1.PublishRequest{Pool: "events", Events: events})
			return err
		}),
		inBatches(n/10, func(i int) *admitv1.TenantPut {
			return &admitv1.TenantPut{Tenant: &admitv1.Tenant{Id: tenant(i), Plan: "pro"}}
		}, func(rows []*admitv1.TenantPut) error {
			_, err := admitv1.NewPolicyServiceClient(conn).PutTenants(ctx, &admitv1.PutTenantsRequest{Pool: "api", Rows: rows})
			return err
		}),
		inBatches(n/2, func(i int) *admitv1.AcquireRequest {
			return &admitv1.AcquireRequest{Pool: "api", Tenant: tenant(i), Keys: map[string]string{"user": fmt.Sprint("u", i)}, RateOnly: true}
		}, acquire),
		inBatches(n/10, func(i int) *admitv1.AcquireRequest {
			return &admitv1.AcquireRequest{Pool: "held", Tenant: tenant(i), Ttl: durationpb.New(time.Hour), WorkerId: fmt.Sprint("w", i%2)}
		}, acquire),
	)
}

const batch = 1000

// The groups of each driver's tenant.
const keptGroup, cancelledGroup = "kept", "cancelled"

func inBatches[T any](n int, item func(int) T, send func([]T) error) error {
	for from := 0; from < n; from += batch {
		var items []T
		for i := from; i < min(from+batch, n); i++ {
			items = append(items, item(i))
		}
		if err := send(items); err != nil {
			return err
		}
	}
	return nil
}

// failJobs claims n jobs and releases them as failed.
func failJobs(ctx context.Context, api admitv1.AdmissionServiceClient, pool string, n int) error {
	for n > 0 {
		resp, err := api.NextDue(ctx, &admitv1.NextDueRequest{Pool: pool, MaxItems: batch})
		if err != nil {
			return err
		}
		req := &admitv1.BatchReleaseRequest{}
		for _, c := range resp.GetClaims() {
			req.Requests = append(req.Requests, &admitv1.ReleaseRequest{
				Token: c.GetPermit().GetToken(), Outcome: admitv1.Outcome_OUTCOME_FAILED, FailureCode: "down",
			})
		}
		if _, err := api.BatchRelease(ctx, req); err != nil {
			return err
		}
		n -= len(req.Requests)
	}
	return nil
}
