package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A driver uses one feature through one SDK, in a process of its own. Its arguments are an address, a feature of
// sdkFeatures, a pool, a tenant and a count. driver.py and driver.mjs do the same as this file.

// driverName is the name under which this program runs as the Go driver.
const driverName = "driver"

// workers is the concurrency of a driver's worker.
const workers = 32

func drive(args []string) error {
	addr, feature, pool, tenant := args[0], args[1], args[2], args[3]
	count, err := strconv.ParseInt(args[4], 10, 64)
	if err != nil {
		return err
	}
	c, err := client.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx := context.Background()
	switch feature {
	case "progress":
		for i := int64(0); i < count && err == nil; i++ {
			_, err = c.Group(ctx, pool, tenant, keptGroup)
		}
	case "list":
		for _, failed := range c.ListJobs(ctx, &admitv1.ListEntriesRequest{Pool: pool, Tenant: tenant, Group: keptGroup}) {
			err = errors.Join(err, failed)
		}
	case "pause":
		err = errors.Join(c.PauseGroup(ctx, pool, tenant, keptGroup), c.ResumeGroup(ctx, pool, tenant, keptGroup))
	case "cancel":
		_, err = c.CancelJobs(ctx, &admitv1.CancelEntriesRequest{Pool: pool, Tenant: tenant, Group: cancelledGroup})
	case "delete":
		_, err = c.DeleteTenant(ctx, pool, tenant, client.DeleteOptions{Wait: true})
	case "finish", "snooze", "next-run":
		err = work(ctx, c, feature, pool, count)
	default:
		err = fmt.Errorf("unknown feature %q", feature)
	}
	return err
}

// work handles at least count jobs.
func work(ctx context.Context, c *client.Client, feature, pool string, count int64) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var handled atomic.Int64
	worker := client.Worker{Client: c, Pool: pool, Concurrency: workers, Handler: func(_ context.Context, claim *client.Claim) error {
		if handled.Add(1) == count {
			stop()
		}
		switch feature {
		case "snooze":
			return client.Snooze{Delay: time.Hour}
		case "next-run":
			claim.SetNextRun(time.Now().Add(time.Hour))
		}
		return nil
	}}
	return worker.Run(ctx)
}
