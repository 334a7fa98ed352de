package traffic

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const numReasons = int(admitv1.Reason_REASON_WORKER_WAIT) + 1

// event is what one decision adds to the counts. It is a refusal if it has a reason.
type event struct {
	granted, cost, usage, batched int64
	reason                        admitv1.Reason
}

type counts struct {
	granted, cost, usage, refused int64
	// batched is the part of usage that does not count towards the tenant's fair share, because a batch of jobs
	// counts there as one grant.
	batched int64
	// refusals counts by reason. 32 bits are enough for four million refusals a second over the
	// longest period.
	refusals [numReasons]uint32
}

func (c *counts) fairUsage() int64 { return c.usage - c.batched }

func (c *counts) add(e event) {
	c.granted += e.granted
	c.cost += e.cost
	c.usage += e.usage
	c.batched += e.batched
	if e.reason != 0 {
		c.refused++
		c.refusals[e.reason]++
	}
}

func (c *counts) subtract(o *counts) {
	c.granted -= o.granted
	c.cost -= o.cost
	c.usage -= o.usage
	c.batched -= o.batched
	c.refused -= o.refused
	for i, n := range &o.refusals {
		c.refusals[i] -= n
	}
}

// reading is a copy of a period's counts, to be converted outside the lock.
type reading struct {
	counts
	maxError int64
	window   time.Duration
}

// countsMessage holds a TrafficCounts and its usual parts in one allocation.
type countsMessage struct {
	counts    admitv1.TrafficCounts
	window    durationpb.Duration
	first     admitv1.RefusalCount
	list      [1]*admitv1.RefusalCount
	fairUsage int64
}

func (m *countsMessage) fill(r *reading) *admitv1.TrafficCounts {
	c := &m.counts
	c.Granted, c.Cost, c.Usage, c.Refused, c.MaxError = r.granted, r.cost, r.usage, r.refused, r.maxError
	m.window.Seconds, m.window.Nanos = int64(r.window/time.Second), int32(r.window%time.Second)
	c.Window = &m.window
	if r.batched != 0 {
		m.fairUsage = r.fairUsage()
		c.FairUsage = &m.fairUsage
	}
	for reason, n := range &r.refusals {
		switch {
		case n == 0:
		case c.Refusals == nil:
			m.first.Reason, m.first.Count, m.list[0] = admitv1.Reason(reason), int64(n), &m.first
			c.Refusals = m.list[:]
		default:
			c.Refusals = append(c.Refusals, &admitv1.RefusalCount{Reason: admitv1.Reason(reason), Count: int64(n)})
		}
	}
	slices.SortStableFunc(c.Refusals, func(a, b *admitv1.RefusalCount) int { return cmp.Compare(b.Count, a.Count) })
	return c
}

func tenantMessage(tenant string, r *[numPeriods]reading) *admitv1.TenantTraffic {
	m := &struct {
		row     admitv1.TenantTraffic
		periods [numPeriods]countsMessage
	}{}
	m.row.Tenant = tenant
	m.row.LastMinute, m.row.Last_15Minutes = m.periods[short].fill(&r[short]), m.periods[long].fill(&r[long])
	return &m.row
}
