package admission

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
)

// Deletions returns the deletions in progress by pool and tenant, and whether each includes the usage.
func Deletions(s *State) map[[2]string]bool {
	all := map[[2]string]bool{}
	for _, p := range s.pools.list {
		for _, d := range p.deletions {
			if p.move < MoveSealed {
				all[[2]string{p.name, d.Tenant}] = d.Usage
			}
		}
	}
	return all
}

// RowsNaming returns the snapshot rows of a pool in which any field is the tenant's ID. It knows no table, so it also
// finds one that a deletion has forgotten. Rows that have only the tenant's number fail check.
func RowsNaming(s *State, pool, tenant string, withUsage bool) (found []Row) {
	for row := range s.Snapshot().Rows() {
		v := reflect.ValueOf(row)
		of := v.FieldByName("Pool")
		switch row.(type) {
		case PoolRow:
			of = v.FieldByName("Name")
		case UsageRow, UsageResetRow:
			if !withUsage {
				continue
			}
		}
		if of.IsValid() && of.String() == pool && hasText(v, tenant) {
			found = append(found, row)
		}
	}
	return found
}

func hasText(v reflect.Value, text string) (found bool) {
	switch v.Kind() {
	case reflect.String:
		return v.String() == text
	case reflect.Pointer:
		return !v.IsNil() && hasText(v.Elem(), text)
	case reflect.Struct:
		for i := range v.NumField() {
			found = found || hasText(v.Field(i), text)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			found = found || hasText(v.Index(i), text)
		}
	}
	return found
}

// crowdedPool has every table, with room for that many rows in each.
func crowdedPool(rows int64) PoolPolicy {
	return PoolPolicy{
		PermitTTL:    time.Hour,
		Events:       EventsPolicy{Enabled: true, MaxCount: min(rows, 1_000_000)},
		Usage:        UsagePolicy{Enabled: true, By: NewNames([]string{"user"}), RowsPerDay: min(rows, 100_000)},
		FinishedJobs: FinishedJobsPolicy{Enabled: true, MaxCount: min(rows, 1_000_000)},
		Buckets: []BucketPolicy{
			{Name: "trial", Scope: ScopeTenant, Capacity: 1 << 30, OneShot: true},
			{Name: "user", Scope: ScopeKey, Key: "user", Capacity: 100, Refill: 1, Period: 24 * time.Hour},
		},
		Limits: LimitsPolicy{
			Entries: rows, EntriesPerTenant: rows, Keys: rows, RequestIDs: rows, DedupeKeys: rows, EndedPermits: rows, PausedGroups: 10_000,
			Waiting: 100_000, WaitingPerTenant: 100_000,
		},
	}
}

// fillTables gives each tenant n rows in every table, or as many as it may have. It returns the live permits by tenant.
func fillTables(s *State, n int, tenants ...string) map[string][]Token {
	live := map[string][]Token{}
	do := func(ops ...Op) []Result {
		day := Boundary{Calendar: Calendar{Window: WindowDay, TimeZone: "UTC"}, End: s.w.Add(time.Hour)}
		return s.Apply(Entry{Index: s.index + 1, T: s.t, W: s.w, Ops: ops, Boundaries: []Boundary{day}})
	}
	done := func(t Token) *Release {
		return &Release{Token: t, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent}
	}
	for i := range n {
		for _, tenant := range tenants {
			id := fmt.Sprint(i)
			results := do(
				&Acquire{Pool: "p", Tenant: tenant, Cost: 1, RequestID: id, DedupeKey: id, Keys: NewKeys(map[string]string{"user": id})},
				&Acquire{Pool: "p", Tenant: tenant, Cost: 1, LockKey: id},
				&Schedule{Pool: "p", RequestID: id + tenant + "!", Jobs: []JobSpec{{Tenant: tenant, Key: "done" + id, Relative: true, Dedupe: true}, in(time.Hour, tenant, id)}},
				&NextDue{Pool: "p", Tenant: tenant, MaxItems: 1},
				&Publish{Pool: "p", Events: []EventSpec{{ID: id, Type: "t", Tenant: tenant}}},
			)
			live[tenant] = append(live[tenant], results[1].(*AcquireResult).Decision.Permit.Token)
			do(done(results[0].(*AcquireResult).Decision.Permit.Token), done(results[3].(*NextDueResult).Claims[0].Permit.Token))
			if i < 2000 {
				do(&Acquire{Pool: "p", Tenant: tenant, Cost: 1, LockKey: id, MaxWait: time.Minute}, Pause{Pool: "p", Kind: TargetGroup, Tenant: tenant, Name: id})
			}
		}
	}
	for _, tenant := range tenants {
		do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: tenant, Weight: 2}},
			&SetBillingPeriod{Pool: "p", Tenant: tenant, Period: BillingPeriod{Bucket: "trial", Start: s.w, TopUp: 5}},
			&CommitOffset{Pool: "p", Consumer: Consumer{Tenant: tenant, Name: "reader", Offset: 1}},
			&ReportDemand{Pool: "p", Tenant: tenant, Backlog: 3, TTL: time.Minute})
	}
	return live
}

func (s *story) tenantData(tenant string) TenantData {
	s.Helper()
	found, err := s.CheckDeleteTenant(&DeleteTenant{Pool: "p", Tenant: tenant, Usage: true})
	if err != nil {
		s.Fatal(err)
	}
	return append(found, TenantData{})[0]
}

// Both passes take several steps here. After each, a restored replica takes the next, while the producer keeps sending.
func TestDeleteTenantInSteps(t *testing.T) {
	const n = 400
	s := tell(t, crowdedPool(10*n))
	live := fillTables(s.State, n, "acme", "globex")
	others, counted := RowsNaming(s.State, "p", "globex", true), s.tenantData("globex")
	for _, table := range []string{"jobs", "permits", "waiting requests", "KEY values", "request IDs", "request IDs of Schedule", "finished jobs", "paused groups"} {
		want(t, "the dry run counts the "+table, slices.Contains(s.tenantData("acme").Tables, TableRows{table, n}), true)
	}
	_, next := s.pool().events.Range()
	producer := []Op{
		&Acquire{Pool: "p", Tenant: "acme", Cost: 1}, &Schedule{Pool: "p", RequestID: "r", Jobs: []JobSpec{{Tenant: "acme", Key: "done0", Dedupe: true}}},
		&Publish{Pool: "p", Events: []EventSpec{{ID: "new", Type: "t", Tenant: "acme"}}},
		&CommitOffset{Pool: "p", Consumer: Consumer{Tenant: "acme", Name: "new"}},
		&PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: "acme"}}}}, Pause{Pool: "p", Kind: TargetTenant, Name: "acme", Resume: true},
		&DeleteTenant{Tenant: "acme"}, // a retry
	}
	s.quick = true
	run := func() (steps int) {
		for ; s.deletesTenants(); steps++ {
			replica := restored(t, s.State)
			e := Entry{Index: s.index + 1, T: s.t, W: s.w}
			replica.Apply(e)
			s.Apply(e)
			want(t, "the replica's progress", fmt.Sprint(replica.pools.list[0].deletions), fmt.Sprint(s.pool().deletions))
			for _, end := range s.Ended() {
				want(t, "a waiter fails", end.Result.Err.Reason, UnknownTenant)
			}
			if d := s.pool().deletions; len(d) > 0 && steps%4 == 0 && d[0].Table < uint32(tableCount)-2 { // the end is more than a step away
				for _, r := range s.do(producer...)[:6] {
					want(t, fmt.Sprintf("%T is refused", r), hasText(reflect.ValueOf(r), string(UnknownTenant)), true)
				}
			}
		}
		return steps
	}
	s.do(&DeleteTenant{Pool: "p", Tenant: "acme", Usage: true})
	want(t, "the first pass takes several steps", run() > 3, true)
	want(t, "it waits for", s.tenantData("acme").Running, n)
	renewed := s.do(&Renew{Tokens: []Token{live["acme"][n-1], live["globex"][0]}, UntilReleased: true})[0].(*RenewResult).Renewals
	want(t, "requests to stop", [2]StopReason{renewed[0].Stop, renewed[1].Stop}, [2]StopReason{StopCancelled, 0})
	for _, token := range live["acme"] {
		s.release(token)
	}
	want(t, "the second pass takes several steps", run() > 3, true)

	check(t, s.State)
	want(t, "rows left", fmt.Sprint(RowsNaming(s.State, "p", "acme", true)), "[]")
	want(t, "the dry run afterwards", reflect.DeepEqual(s.tenantData("acme"), TenantData{}), true)
	want(t, "the other tenant's rows are unchanged", reflect.DeepEqual(RowsNaming(s.State, "p", "globex", true), others), true)
	want(t, "and so are its counts", reflect.DeepEqual(s.tenantData("globex"), counted), true)
	s.State = restored(t, s.State)
	again := s.do(&Publish{Pool: "p", Events: []EventSpec{{ID: "0", Type: "t", Tenant: "acme"}}})[0].(*PublishResult)
	want(t, "the next event", again.Events[0], PublishedEvent{Offset: next})
	want(t, "the lag of the other consumer", s.ConsumerLags(s.t, "p")[0].Events, n+1)
}

func TestDeleteTenantKeepsUsageAndPolicy(t *testing.T) {
	p := crowdedPool(100)
	p.Overrides = []TenantPolicy{{ID: "acme", MaxActive: 7}}
	s := tell(t, p)
	token := fillTables(s.State, 1, "acme")["acme"][0]
	deleted := func(op *DeleteTenant) TenantData {
		s.do(op)
		s.release(token)
		s.do()
		return s.tenantData("acme")
	}
	left := deleted(&DeleteTenant{Tenant: "acme"})
	want(t, "left", fmt.Sprintf("%+v", left), "{Pool:p Tables:[{Table:usage Rows:2}] Deleting:false Running:0 InPolicy:true}")
	s.entry(Entry{Index: s.index + 1, T: s.t.Add(time.Hour), W: s.w.Add(time.Hour), Boundaries: []Boundary{
		{Calendar: Calendar{Window: WindowDay, TimeZone: "UTC"}, End: s.w.Add(25 * time.Hour)},
	}})
	before := s.Snapshot()
	digest := before.Digest()
	want(t, "tables left with Usage", len(deleted(&DeleteTenant{Tenant: "acme", Usage: true}).Tables), 0)
	want(t, "an earlier snapshot keeps the past day", before.Digest(), digest)
}

// A new table needs its row in tableDeletions, and its case in holder.rows.
func TestEveryTableIsDeleted(t *testing.T) {
	s := tell(t, crowdedPool(100))
	fillTables(s.State, 1, "acme")
	s.do(&Schedule{Pool: "p", Jobs: []JobSpec{in(0, "acme", "running")}}, &NextDue{Pool: "p", Tenant: "acme", MaxItems: 1, RequestID: "poll"})
	h, listed := s.pool().rowsOf("acme"), map[memoryTable]bool{}
	for _, row := range tableDeletions() {
		listed[row.table] = true
		want(t, "rows are counted in "+row.table.String(), h.rows(row.table) > 0, row.table != idleTenantTable)
	}
	want(t, "tables listed", len(listed), int(tableCount))
}

func TestDeletionFromAllPoolsWaitsForEveryPool(t *testing.T) {
	s := tellWithNoisyPool(t, PoolPolicy{PermitTTL: time.Hour}, PoolPolicy{})
	running := s.acquire(&Acquire{Pool: "p", Tenant: "acme", Cost: 1}).Permit.Token
	s.do(&DeleteTenant{Tenant: "acme"}, &DeleteTenant{Tenant: "globex"}) // another deletion ends first, beside it
	wait := func() {
		for range 10 {
			s.wait(time.Second)
		}
	}
	wait()
	followUp := s.do(&Schedule{Pool: "noisy", Jobs: []JobSpec{{Tenant: "acme", Key: "k"}}})[0].(*ScheduleResult).Jobs[0]
	want(s, "the handler's job in another pool is accepted", followUp.Status == Scheduled, false)
	s.release(running)
	wait()
	left, _ := s.CheckDeleteTenant(&DeleteTenant{Tenant: "acme"})
	want(s, "pools that have the tenant", len(left), 0)
}

func TestDeleteTenantRefusals(t *testing.T) {
	s := tell(t, PoolPolicy{})
	reason := func(op *DeleteTenant) ErrorReason { return s.do(op)[0].(*DeleteTenantResult).Err.Reason }
	want(t, "an unknown pool", reason(&DeleteTenant{Pool: "q", Tenant: "acme"}), PoolNotFound)

	var ops []Op
	for i := range MaxDeletions + 1 {
		ops = append(ops, &DeleteTenant{Tenant: fmt.Sprint(i)})
	}
	results := s.do(ops...)
	want(t, "the last that fits", results[MaxDeletions-1].(*DeleteTenantResult).Err, nil)
	want(t, "one too many", results[MaxDeletions].(*DeleteTenantResult).Err.Reason, LimitReached)

	s.do(&MovePool{Pool: "p", Phase: MovePaused, To: "new:7420"})
	s.do(&MovePool{Pool: "p", Phase: MoveSealed})
	want(t, "a sealed pool among all", reason(&DeleteTenant{Tenant: "acme"}), PoolMoved)
	want(t, "steps in a sealed pool", s.deletesTenants(), false)
	moved, err := s.Snapshot().Extract([]string{"p"})
	if err != nil {
		t.Fatal(err)
	}
	want(t, "steps in its copy", moved.deletesTenants(), true)
}

// BenchmarkDeletionStep reports the CPU time of the slowest log entry that deletes a tenant with 1% of the rows. Every
// table that is scanned has a million rows.
func BenchmarkDeletionStep(b *testing.B) {
	cpu := func() time.Duration {
		var used syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
			b.Fatal(err)
		}
		return time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	for b.Loop() {
		s, p := NewAt(LatestLevel()), crowdedPool(2_000_000)
		p.Name, s.w = "p", birth
		apply := func(ops ...Op) { s.Apply(Entry{Index: s.index + 1, T: s.t, W: s.w, Ops: ops}) }
		apply(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{p}}, ExpectedRevision: AnyRevision})
		live := fillTables(s, 10_000, "acme")["acme"]
		for i := range 990_000 {
			id := fmt.Sprint(i)
			apply(&Acquire{Pool: "p", Tenant: "globex", Cost: 1, Keys: NewKeys(map[string]string{"user": id})},
				&Publish{Pool: "p", Events: []EventSpec{{ID: id, Type: "t", Tenant: "globex"}}})
		}
		var steps, slowest float64
		run := func() {
			runtime.GC()
			for ; s.deletesTenants(); steps++ {
				s.Snapshot() // every write must copy
				before := cpu()
				apply()
				slowest = max(slowest, (cpu() - before).Seconds())
			}
		}
		apply(&DeleteTenant{Tenant: "acme", Usage: true})
		run()
		for _, token := range live {
			apply(&Release{Token: token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent})
		}
		run()
		b.ReportMetric(steps, "entries")
		b.ReportMetric(slowest*1000, "ms/slowest")
	}
}
