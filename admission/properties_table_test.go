package admission

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// These tests check that one tenant cannot fill a shared table for the others.

// sharedTable is one of a pool's tables, as its users see it.
type sharedTable struct {
	// limit is its name in State.Limits.
	limit  string
	policy func(rows int64) PoolPolicy
	// add makes a request that needs a new row, and returns why it was refused.
	add func(s *story, tenant, lane, name string) Reason
}

func acquiring(change func(op *Acquire, name string)) func(*story, string, string, string) Reason {
	return func(s *story, tenant, lane, name string) Reason {
		op := &Acquire{Pool: "p", Tenant: tenant, Category: lane, Cost: 1}
		change(op, name)
		return shedOf(s.acquire(op))
	}
}

var sharedTables = []sharedTable{
	{"keys", func(rows int64) PoolPolicy {
		return PoolPolicy{Limits: LimitsPolicy{Keys: rows}, Buckets: []BucketPolicy{
			{Name: "b", Scope: ScopeKey, Key: "user", Capacity: 5, Refill: 1, Period: time.Minute},
		}}
	}, acquiring(func(op *Acquire, name string) { op.Keys = NewKeys(map[string]string{"user": name}) })},
	{"dedupe_keys", func(rows int64) PoolPolicy { return PoolPolicy{Limits: LimitsPolicy{DedupeKeys: rows}} },
		acquiring(func(op *Acquire, name string) { op.DedupeKey = name })},
	{"dedupe_keys", func(rows int64) PoolPolicy { return PoolPolicy{Limits: LimitsPolicy{DedupeKeys: rows}} },
		func(s *story, tenant, lane, name string) Reason {
			return s.plan(JobSpec{Tenant: tenant, Key: name, Category: lane, Relative: true, Dedupe: true})[0].Reason
		}},
	{"entries", func(rows int64) PoolPolicy {
		return PoolPolicy{Limits: LimitsPolicy{Entries: rows, EntriesPerTenant: rows}}
	},
		func(s *story, tenant, lane, name string) Reason {
			return s.plan(JobSpec{Tenant: tenant, Key: name, Category: lane, Relative: true})[0].Reason
		}},
	{"waiting", func(rows int64) PoolPolicy {
		return PoolPolicy{Limits: LimitsPolicy{Waiting: rows, WaitingPerTenant: rows}, PermitTTL: time.Hour}
	}, func(s *story, tenant, lane, _ string) Reason {
		op := Acquire{Pool: "p", Tenant: tenant, Category: lane, Cost: 1, LockKey: "lock"}
		s.acquire(new(op))
		op.MaxWait = time.Minute
		return shedOf(s.acquire(&op))
	}},
	{"request_ids", func(rows int64) PoolPolicy { return PoolPolicy{Limits: LimitsPolicy{RequestIDs: rows}} },
		acquiring(func(op *Acquire, name string) { op.RequestID = name })},
	{"shares", func(rows int64) PoolPolicy {
		p := sharing(1000)
		p.Buckets[0].Capacity, p.Limits.Shares = 1000, rows
		return p
	}, func(s *story, tenant, lane, name string) Reason {
		op := &LeaseShare{Pool: "p", Tenant: tenant, Category: lane, Tokens: 1, Node: Node{ID: name, Owned: 1, Total: 1}}
		return shedOf(Decision{Shed: s.do(op)[0].(*LeaseShareResult).Shed})
	}},
}

// finishSome claims due entries and releases them, along with some of the permits that are live.
func finishSome(r *rapid.T, s *story) {
	s.poll(3)
	for _, item := range s.permits.live.Items() {
		if odds(r, "release", 4) {
			s.release(item.row.token)
		}
	}
}

// While one tenant floods a table, another's few requests are served. However full it is, a tenant gets an equal share
// and no more.
func TestAFloodRefusesOnlyItsTenant(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		table, rows := sharedTables[number(r, "table", 0, len(sharedTables)-1)], number(r, "rows", 1, 35)
		lanes := []string{"high", "low"}
		policy := table.policy(rows)
		policy.Lanes, policy.Categories = []LanePolicy{{Name: "high"}, {Name: "low"}}, map[string]string{"high": "high", "low": "low"}
		s, names := tell(t, policy), 0
		s.quick = true
		add := func(tenant string) Reason {
			names++
			return table.add(s, tenant, lanes[number(r, "lane", 0, 1)], fmt.Sprint(names))
		}
		for range max(rows/10, 1) {
			for range number(r, "flood", 0, 2*int(rows)) {
				add("flood")
			}
			switch number(r, "pause", 0, 4) {
			case 0:
				s.State = restored(r, s.State)
			case 1:
				s.wait(time.Duration(number(r, "seconds", 1, 90)) * time.Second)
			case 2:
				finishSome(r, s)
			}
			want(r, table.limit+": refusal of the quiet tenant", add("quiet"), ReasonNone)
		}
		for range 2 * rows {
			newcomer := fmt.Sprint("crowd", names)
			want(r, table.limit+": refusal of a tenant that holds nothing", add(newcomer), ReasonNone)
		}
		if add("late") != ReasonNone || add("late") == ReasonNone {
			r.Errorf("%s: with more tenants than rows, a tenant must get one row and no more", table.limit)
		}
		check(r, s.State)
	})
}

// The counts by tenant are kept at level 2 too, so the overflow opens with the upgrade.
func TestTablesOverflowFromLevel3(t *testing.T) {
	for _, table := range sharedTables {
		if table.limit == "entries" || table.limit == "waiting" { // they have no overflow before level 11
			continue
		}
		s := tellAt(t, Level2, table.policy(2))
		want(t, table.limit, table.add(s, "a", "", "1"), ReasonNone)
		want(t, table.limit, table.add(s, "a", "", "2"), ReasonNone)
		want(t, table.limit+" at level 2", table.add(s, "b", "", "3"), Cardinality)
		s.do(Upgrade{Level: Level3})
		want(t, table.limit+" of the tenant that filled it", table.add(s, "a", "", "4"), Cardinality)
		want(t, table.limit+" at level 3", table.add(s, "b", "", "5"), ReasonNone)
	}
}
