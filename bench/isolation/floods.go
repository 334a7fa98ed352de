package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// flood is a load that runs in a process of its own, so that it shares no scheduler with the probes.
type flood struct {
	id, title string
	// prepare, if set, runs first. The measurement starts when it returns, or after a second of calls.
	prepare func(context.Context, *client.Client) error
	// Each of the callers repeats call, which counts as so many requests.
	callers, requests int
	call              func(ctx context.Context, c *client.Client, caller int) error
	probes            []probe
}

const (
	jobsPerCall   = 500
	expiring      = 50_000
	ledgerTenants = 50_000
)

var floods = []flood{
	{id: "take", title: "2,000 callers of `Take`, one tenant", callers: 2000, requests: 1, call: take, probes: probes},
	{id: "do", title: "2,000 callers of `Do`, a tenant each", callers: 2000, requests: 2, call: do, probes: probes},
	{id: "schedule", title: "8 tenants schedule 500 jobs a call", callers: 8, requests: jobsPerCall, call: schedule, probes: probes},
	{id: "expiry", title: "50,000 claims expire together", prepare: abandonClaims, probes: probes[:1]},
	{id: "reports", title: "4 callers read usage and budgets of 50,000 tenants", prepare: fillLedger, callers: 4, requests: 2, call: readReports, probes: probes[:1]},
}

func bulkWork(tenant int) client.Work {
	return client.Work{Pool: "flood", Tenant: fmt.Sprint("flood-", tenant), Category: "news"}
}

func take(ctx context.Context, c *client.Client, _ int) error { return c.Take(ctx, bulkWork(0)) }

func do(ctx context.Context, c *client.Client, caller int) error {
	return c.Do(ctx, bulkWork(caller), func(context.Context, *client.Permit) error { return nil })
}

func schedule(ctx context.Context, c *client.Client, caller int) error {
	w, prefix := bulkWork(caller), time.Now().UnixNano()
	req := &admitv1.ScheduleRequest{Pool: w.Pool}
	for i := range jobsPerCall {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: w.Tenant, Category: w.Category, Key: fmt.Sprint(prefix, "-", i)})
	}
	_, err := c.Schedule(ctx, req)
	return err
}

// abandonClaims returns when its claims begin to expire.
func abandonClaims(ctx context.Context, c *client.Client) error {
	for i := range expiring / jobsPerCall {
		if err := schedule(ctx, c, i); err != nil {
			return err
		}
	}
	end := time.Now().Add(8 * time.Second)
	for claimed := 0; claimed < expiring; {
		resp, err := c.Admission().NextDue(ctx, &admitv1.NextDueRequest{Pool: "flood", MaxItems: jobsPerCall, Ttl: durationpb.New(time.Until(end))})
		if err != nil {
			return err
		}
		claimed += len(resp.GetClaims())
	}
	time.Sleep(time.Until(end))
	return nil
}

func fillLedger(ctx context.Context, c *client.Client) error {
	var calls errgroup.Group
	calls.SetLimit(1000)
	for i := range ledgerTenants {
		calls.Go(func() error { return c.Take(ctx, client.Work{Pool: "ledger", Tenant: fmt.Sprint("tenant-", i)}) })
	}
	return calls.Wait()
}

func readReports(ctx context.Context, c *client.Client, _ int) error {
	if _, err := c.Usage().GetUsage(ctx, &admitv1.GetUsageRequest{Pool: "ledger", By: []string{"tenant"}, Top: 100}); err != nil {
		return err
	}
	_, err := c.Usage().ListBudgets(ctx, &admitv1.ListBudgetsRequest{Pool: "ledger"})
	return err
}

// run prints a line when the measurement can start. Once its input ends, it prints the requests a second since then.
func (f flood) run(addr string) error {
	c, err := client.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	callers, ctx := errgroup.WithContext(context.Background())
	if f.prepare != nil {
		if err := f.prepare(ctx, c); err != nil {
			return err
		}
	}
	var made atomic.Int64
	var stop atomic.Bool
	for i := range f.callers {
		callers.Go(func() (err error) {
			for ; err == nil && !stop.Load(); made.Add(int64(f.requests)) {
				err = f.call(ctx, c, i)
			}
			return err
		})
	}
	if f.callers > 0 {
		time.Sleep(time.Second)
	}
	made.Store(0)
	began := time.Now()
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
	fmt.Println(float64(made.Load()) / time.Since(began).Seconds())
	stop.Store(true)
	return callers.Wait()
}
