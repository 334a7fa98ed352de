package format

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
	"github.com/admitd/admit/raftstore/internal/format/mapper"
)

// busyState is a state with rows of every kind.
func busyState(t testing.TB) *admission.State {
	t.Helper()
	st := admission.New()
	index := uint64(0)
	apply := func(ops ...admission.Op) []admission.Result {
		index++
		return st.Apply(admission.Entry{
			Index: index, T: admission.Instant(index * 1e6), W: admission.Wall(noon.UnixNano() + int64(index)), Ops: ops,
		})
	}
	apply(admission.ApplyPolicy{Policy: testPolicy(), ExpectedRevision: admission.AnyRevision})
	p := testPolicy()
	p.Pools[0].MaxActive = 0
	p.Pools[0].Buckets = []admission.BucketPolicy{
		{Name: "provider", Scope: admission.ScopePool, Capacity: 1000, Refill: 1, Period: time.Second},
		{Name: "fair", Scope: admission.ScopeTenant, Capacity: 100, Refill: 1, Period: time.Second},
	}
	for i := range p.Pools[0].Lanes {
		p.Pools[0].Lanes[i].Batch.Size = 3
	}
	apply(admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision})
	apply(&admission.PutTenants{Pool: "mail", Rows: []admission.TenantPut{{Tenant: admission.TenantPolicy{ID: "t1", Weight: 3}}}})
	var due admission.Schedule
	due.Pool = "mail"
	for i := range 500 {
		due.Jobs = append(due.Jobs, admission.JobSpec{
			Tenant: fmt.Sprintf("t%d", i%5), Key: fmt.Sprintf("k%d", i), Category: "news", Route: fmt.Sprint(i % 3),
			Relative: true, DueIn: time.Duration(i%2) * time.Hour,
		})
	}
	due.Jobs[7].Group = "run"
	apply(&due)
	apply(admission.Pause{Pool: "mail", Kind: admission.TargetGroup, Tenant: "t2", Name: "run"})
	apply(&admission.NextDue{Pool: "mail", MaxItems: 20, RequestID: "poll", Nonce: 3, Batch: true})
	got := apply(&admission.Acquire{Pool: "mail", Tenant: "t1", Category: "otp", Cost: 2, RequestID: "r", Nonce: 9})
	token := got[0].(*admission.AcquireResult).Decision.Permit.Token
	apply(&admission.Release{Token: token, Outcome: admission.OutcomeDone, ActualCost: 1, RetryAfter: admission.Absent})
	got = apply(&admission.Acquire{Pool: "mail", Tenant: "jobs", Cost: 1, DedupeKey: "job", Nonce: 10})
	token = got[0].(*admission.AcquireResult).Decision.Permit.Token
	apply(&admission.Release{Token: token, Outcome: admission.OutcomeDone, ActualCost: 100, RetryAfter: admission.Absent})
	apply(&admission.Acquire{Pool: "mail", Tenant: "jobs", Cost: 1, LockKey: "l", MaxWait: time.Minute, RequestID: "w", Nonce: 11})
	return st
}

// addKeys adds a pool with n live keys to a state at level 2.
func addKeys(st *admission.State, n int) {
	apply := func(ops ...admission.Op) {
		at, wall := st.Now()
		st.Apply(admission.Entry{Index: st.Index() + 1, T: at, W: wall, Ops: ops})
	}
	var p admission.Policy
	for row := range st.Snapshot().Rows() {
		p = row.(admission.PolicyRow).Policy
		break
	}
	p.Pools = append(slices.Clone(p.Pools), admission.PoolPolicy{
		Name: "api", Lanes: []admission.LanePolicy{{Name: "all"}},
		Buckets: []admission.BucketPolicy{{Name: "per-user", Scope: admission.ScopeKey, Key: "user", Capacity: 5, Refill: 1, Period: time.Hour}},
	})
	apply(admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision})
	for i := range n {
		keys := admission.NewKeys(map[string]string{"user": fmt.Sprint("u", i)})
		apply(&admission.Acquire{Pool: "api", Tenant: "acme", Cost: 1, Keys: keys, RateOnly: true})
	}
}

// addEvents adds a pool with an event stream to a state at level 2.
func addEvents(st *admission.State) {
	p, _, _ := st.Policy()
	p.Pools = append(slices.Clone(p.Pools), admission.PoolPolicy{
		Name: "shop", Events: admission.EventsPolicy{Enabled: true, MaxCount: 2},
		Buckets: []admission.BucketPolicy{{Name: "b", Scope: admission.ScopePool, Capacity: 1, Refill: 1, Period: time.Hour}},
	})
	at, wall := st.Now()
	st.Apply(admission.Entry{Index: st.Index() + 1, T: at, W: wall, Ops: []admission.Op{
		admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision},
		admission.Pause{Pool: "shop", Kind: admission.TargetBucket, Name: "b"},
		&admission.Publish{Pool: "shop", Events: []admission.EventSpec{{ID: "i", Type: "paid"}}},
		&admission.CommitOffset{Pool: "shop", Consumer: admission.Consumer{Name: "audit", Offset: 2}},
	}})
}

// addRecords upgrades a state to level 5, and adds a pool with usage, a reset budget and a finished job.
func addRecords(st *admission.State) {
	p, _, _ := st.Policy()
	p.Pools = append(slices.Clone(p.Pools), admission.PoolPolicy{
		Name: "billed", Usage: admission.UsagePolicy{Enabled: true}, FinishedJobs: admission.FinishedJobsPolicy{Enabled: true},
		Buckets: []admission.BucketPolicy{{Name: "b", Scope: admission.ScopePool, Capacity: 9, OneShot: true}},
	})
	at, wall := st.Now()
	st.Apply(admission.Entry{Index: st.Index() + 1, T: at, W: wall, Ops: []admission.Op{
		admission.Upgrade{Level: admission.Level5},
		admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision},
		&admission.Schedule{Pool: "billed", Jobs: []admission.JobSpec{{Tenant: "t", Key: "k"}}},
		admission.Unschedule{Pool: "billed", Tenant: "t", Key: "k"},
		&admission.Acquire{Pool: "billed", Tenant: "t", Cost: 1, Costs: "money=5,", RateOnly: true},
		&admission.CreditBucket{Pool: "billed", Bucket: "b", Fill: true},
	}})
}

// addRollout upgrades a state to level 10, and edits a pool with more tenants than one step updates.
func addRollout(st *admission.State) {
	p, _, _ := st.Policy()
	with := func(weight int64) admission.Op {
		large := admission.PoolPolicy{Name: "large", Defaults: admission.TenantPolicy{Weight: weight}}
		return admission.ApplyPolicy{Policy: admission.Policy{Pools: append(slices.Clone(p.Pools), large)}, ExpectedRevision: admission.AnyRevision}
	}
	ops := []admission.Op{admission.Upgrade{Level: admission.Level10}, with(1)}
	for i := range 600 {
		ops = append(ops, admission.Pause{Pool: "large", Kind: admission.TargetTenant, Name: fmt.Sprint(i)})
	}
	at, wall := st.Now()
	st.Apply(admission.Entry{Index: st.Index() + 1, T: at, W: wall, Ops: append(ops, with(2))})
}

// addLine upgrades a state to level 10, and adds a pool in which two tenants wait for one value of an all_tenants bucket.
func addLine(st *admission.State) {
	p, _, _ := st.Policy()
	p.Pools = append(slices.Clone(p.Pools), admission.PoolPolicy{Name: "crawl", Buckets: []admission.BucketPolicy{
		{Name: "host", Scope: admission.ScopeKey, Key: "host", AllTenants: true, Capacity: 1, Refill: 1, Period: time.Hour},
	}})
	ops := []admission.Op{admission.Upgrade{Level: admission.Level10}, admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision}}
	for _, tenant := range []string{"a", "b", "c"} {
		keys := admission.NewKeys(map[string]string{"host": "example.com"})
		ops = append(ops, &admission.Acquire{Pool: "crawl", Tenant: tenant, Cost: 1, Keys: keys, MaxWait: time.Minute})
	}
	at, wall := st.Now()
	st.Apply(admission.Entry{Index: st.Index() + 1, T: at, W: wall, Ops: ops})
}

func snapshotBytes(t testing.TB, st *admission.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := WriteSnapshot(&b, st.Snapshot(), 0); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestSnapshotsRestoreTheState(t *testing.T) {
	st := busyState(t)
	at, wall := st.Now()
	st.Apply(admission.Entry{Index: st.Index() + 1, T: at, W: wall, Ops: []admission.Op{
		admission.Upgrade{Level: admission.Level2},
		&admission.Schedule{Pool: "mail", RequestID: "r", Jobs: []admission.JobSpec{{Tenant: "t0", Key: "k0", Rerun: true}}},
	}})
	addKeys(st, 3)
	addEvents(st)
	addRecords(st)
	addLine(st)
	addRollout(st)
	kinds := map[string]int{}
	for row := range st.Snapshot().Rows() {
		kinds[fmt.Sprintf("%T", row)]++
	}
	if want := (&storagev1.Row{}).ProtoReflect().Descriptor().Oneofs().Get(0).Fields().Len(); len(kinds) != want {
		t.Errorf("the state has rows of %d kinds, not %d: %v", len(kinds), want, kinds)
	}
	b := snapshotBytes(t, st)
	restored, _, err := ReadSnapshot(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := restored.Snapshot().Digest(), st.Snapshot().Digest(); got != want {
		t.Errorf("digest %x, want %x", got, want)
	}
	if again := snapshotBytes(t, restored); !bytes.Equal(again, b) {
		t.Errorf("a snapshot of the restored state has other bytes")
	}
}

// everyRow is one row of each type, with every field set.
func everyRow() []admission.Row {
	token := admission.Token{Epoch: 1, Index: 2, Position: 3, Nonce: 4}
	charge := admission.ChargeRow{ID: 1, Flips: []uint32{2, 3}, Edits: []admission.EditRow{{Before: 4, Meter: "m", Categories: "c,", RateChanged: true}}, LastReset: 5}
	charge.BlockedCalendar, charge.BlockedOneShot = admission.Calendar{Window: admission.WindowDay, TimeZone: "Asia/Tokyo"}, true
	learned := &admission.AdaptiveRow{
		Limit: 1, Previous: 2, ChangedAt: 3, Cause: 4, Credit: 5, Stress: 6, FullFence: 7, Cut: 8, CutFence: 9, Successes: 10,
		Runs: []admission.SignalRunRow{{Tenant: "t", Signals: 1, Since: 2}}, Reported: 11, NextRise: 12, NextFall: 13,
		Blame:   admission.BlameRow{Scores: "\xff", Trust: 1, TrustUntil: 2, FirstCut: -1},
		Breaker: admission.BreakerRow{Strikes: 1, Job: -2, Fence: 3, Cause: 4, RetryAt: 5},
	}
	bucket := admission.BucketRow{
		Charge: charge, Used: 2, Rem: 3, At: 4, PausedUntil: 5, PausedByHand: true, Throttles: 6, UsedLimit: 7, Window: 8, Log: "\xff\x01",
		PacedUntil: 9, DrainsAt: 10, Adaptive: learned, Excess: 11, LanePauses: []admission.LanePauseRow{{Until: 12, Throttles: 13}},
	}
	pair, fronts := [2]int64{1, -2}, []admission.FrontRow{{Mark: 1, Weight: 2, Later: 3}}
	lease := admission.PollLeaseRow{Renewed: 1, Until: 2, Blocked: true, Lacked: 3, Slots: 4, Spare: true, Polled: 5, LackedBeyond: "40,"}
	parking := admission.ParkingRow{Bucket: "b", Shared: true, Need: 1, Seq: 2, Reason: 3, Value: "v", ReviewAt: 4}
	return []admission.Row{
		admission.PolicyRow{Policy: fullPolicy(), Draining: fullPolicy(), AppliedBy: "bob", Moves: []admission.PoolMove{
			{Pool: "email", To: "new:7420", Phase: admission.MoveSealed, EnvoyDomain: "edge", SealedAt: 1},
		}},
		admission.RevisionRow{Revision: 1, AppliedAt: 2, Policy: fullPolicy(), AppliedBy: "alice"},
		admission.PoolRow{
			Name: "p", Num: 1, BucketIDs: 2, Skipped: 9, Swept: 10, Expired: 11, Fair: []admission.ChargeRow{charge}, NewTenants: bucket,
			Buckets: []admission.BucketRow{bucket},
			Lanes: []admission.LaneRow{{
				Name: "l", Paused: true, Yielding: true, Floors: pair, Tops: pair, Shifts: pair,
				Offsets: [2]int64{3, 4}, Steps: [2]int64{5, 6}, Clocks: [2]int64{7, 8}, Lease: lease, ShortCallAt: 9, FullCallsGo: true,
			}},
			Tracks: []admission.TrackRow{{
				Lane: "l", Category: "c", Floors: pair, Tops: [2]int64{3, 4}, Shifts: [2]int64{5, 6}, Offsets: [2]int64{7, 8}, Steps: [2]int64{9, 10},
				CategoryLease: lease, ShortCallAt: 11, FullCallsGo: true,
			}},
			Keyed: []admission.ChargeRow{charge}, Fronts: fronts, ClassFronts: fronts,
			RolloutFrom: "t", SealedAt: 1, RequeueFrom: 2, Edition: 3, Removed: true, RemovedKeys: []string{"ip"}, RemovedMeters: []string{"in"},
			Resumes:   []admission.KeyResume{{Key: "k", Value: "v", AllTenants: true, Tenant: 1, Lock: "l"}},
			Deletions: []admission.TenantDeletion{{Tenant: "t", Usage: true, Stopped: true, Table: 1, Index: 2, Position: 3}},
			MinShares: []admission.MinShareRow{{
				Lane: "l", Queued: true, SlotCredit: -1, SlotRate: -2, Since: 3, Buckets: []admission.TokenCreditRow{{Credit: -4, Scarce: true, Wanted: true, Depth: 5}},
			}},
			BusyPeriods: []admission.BusyPeriodRow{{Bucket: "b", Turn: 1, Since: 2, Returned: 3}},
			Sweep:       admission.SweepRow{Running: true, Tenant: 1, Key: "k", Occurrence: 2},
			Calendars:   []admission.CalendarRow{{Calendar: tokyoDay, Window: 1, End: 2, FormerEnd: 3, Bucket: "b", OriginalEnd: 4}},
		},
		admission.EditionRow{Pool: "p", Number: 1, Until: 2, Policy: fullPolicy().Pools[0], OpenLanes: 3},
		admission.PutRow{Pool: "p", Tenant: fullPolicy().Pools[0].Defaults},
		admission.TenantRow{
			Num: 1, Pool: "p", ID: "t", Paused: true, IdleAt: 9, Spare: true, ClaimsCapped: true, AwaitsMemory: true, Edition: 1, Buckets: []admission.BucketRow{bucket},
			Periods: []admission.BillingPeriod{{Bucket: "b", Start: 1, TopUp: 2, Refunded: 1}},
			Sweep:   admission.SweepRow{Running: true, Tenant: 1, Key: "k", Occurrence: 2},
		},
		admission.KeyRow{Pool: "p", Bucket: "b", Tenant: "t", Value: "v", Used: 1, Rem: 2, At: 3, CheckAt: 4, Log: "\xff\x01", PausedUntil: 5, Throttles: 6, Adaptive: learned, Excess: 7},
		admission.FlowRow{
			Tenant: 1, Lane: "l", Tags: pair, Rems: pair, Weight: 3, Backlog: 4, Reported: 5, Lingers: 6, UncappedAt: 7,
			Track: "c", Credit: 8, Estimate: 9, Marks: "b=1,", Totals: [2]int64{10, 11}, EntryArrival: 12, PassedOver: true, Lease: lease,
			EntryTokensDue: 13, WaiterTokensDue: 14, AskingSince: 41, TimedOutAt: 42,
			Seats: [4]admission.QueueStateRow{{Seat: 4, Key: 3, Seq: 5, WakeAt: 6}, {Seat: 7, Key: 1, Seq: 8, WakeAt: 9}, {Seat: 1, Key: 9, Seq: 2, WakeAt: 3}, {Seat: 4, Key: 2, Seq: 5, WakeAt: 6}},
		},
		admission.TurnRow{Pool: "p", Key: "host", Value: "v", Lane: "l", Tenant: "t", Tag: 1, Seq: 2, At: 3, Bucket: "b", Credits: "l=-1,", Owed: "m,"},
		admission.PausedGroupRow{Tenant: 1, Group: "g"},
		admission.QueueRow{
			Tenant: 1, Lane: "l", Route: "r", Group: "g", Turn: 2, RipeFirst: 3, RipeSeq: 4, Track: "c", SizeMeter: "m", SizeLeast: 5, Parking: parking, FreedAt: 40, Since: 41,
			LockKey: "l", Keys: "user=2:u7,", Follows: true, Arrival: 6, RecheckAt: 7, ParkedOn: "user", Lags: true,
			Ticket: admission.TicketRow{Key: "host", Kept: "b=1,", Until: 2, Issued: 1, Yields: true, Missed: true},
		},
		admission.JobRow{
			Tenant: 1, Key: "k", Lane: "l", Route: "r", Category: "c", Group: "g", State: 2, Delayed: true,
			Relative: true, Given: 3, GivenAttempts: 4, Due: 5, First: 6, Seq: 7, Attempts: 8, Unstarted: 9, Throttles: 3,
			Retry:      admission.RetryPolicy{MaxAttempts: 1, Base: 2, Max: 3},
			ClaimIndex: 10, ClaimPosition: 11, DiedAt: 12, BuriedAt: 18, Redriven: true, CameDue: 19,
			History: []admission.Attempt{{Number: 1, Outcome: admission.OutcomeExpired, EndedAt: 2, WorkerID: "w", FailureCode: "Timeout"}},
			Letter:  13, Every: 14, Cadence: admission.CadencePolicy{Name: "c", Base: 1, Factor: 2, Max: 3},
			Behind: 15, Resume: 16, Misses: 17, Dedupe: true, Rerun: fullSchedule().Jobs[0], RerunDue: 20,
			Named: 2, NamedDelay: -1, Hurried: true, ThrottledEarlier: 22, RerunSeq: 21, RerunCadence: admission.CadencePolicy{Name: "d", Base: 4, Factor: 5, Max: 6},
			Track: "t", Cost: 21, Costs: "in=1,", DeadlineAt: 22, DeadlineIn: 23, SizeMeter: "m", SizeLeast: 24,
			LockKey: "l", Keys: "user=2:u7,", MaxHold: 25, Ordered: true, CatchUpLatest: true, Follows: true, Repeated: true,
			UnreadKeys: true, QueueKeys: "user=2:u7,", SentBack: true, OrderSeq: 77, Throttled: 300,
		},
		admission.PermitRow{
			Call: 12, CallCategory: "c", Receipt: true, Overdue: true, Exclusive: true, LostSlot: true, RatePercent: 150, Prepaid: "b=1,", CostIfLost: 2, CostsIfLost: "in=1,", LedgerKeys: "a=1:b,",
			Token: token, Fence: 1, Tenant: 2, Lane: "l", Granted: 8, Expires: 3, TTL: 4, Cost: 5, BucketIDs: 6, Cancelled: true,
			Entry: "k", Letter: 7, Worker: "w", Node: "n", Batch: true, LockKey: "l", DedupeKey: "d", Uncounted: true, Borrowed: true,
			Wanted: 9, Track: "t", Category: "c", Costs: "in=1,", Keys: "user=2:u7,", Billed: 10, BilledIn: admission.UnitTime, HoldUntil: 11, Only: "a,b,",
		},
		admission.PartRow{Token: token, Fence: 1, Permit: 2, Entry: "k", Letter: 8, Cancelled: true, Receipt: true},
		admission.LayerRow{Pool: "p", Tenant: 1, Bucket: "b", Fence: 2, Tokens: 3, Fraction: 4, KeyTenant: "t", KeyValue: "v"},
		admission.WaiterRow{
			Key: admission.WaiterKey{Index: 1, Position: 2}, Seq: 3, Tenant: 4, Lane: "l", Cost: 5, TTL: 6, LockKey: "k",
			Ticket:    admission.TicketRow{Key: "host", Kept: "b=1,", Until: 2, Issued: 1, Yields: true, Missed: true},
			DedupeKey: "d", RequestID: "r", Digest: 1 << 63, RateOnly: true, Settle: true, ReleaseOptional: true, RatePercent: 150, Prepaid: "b=1,", CostIfLost: 2, CostsIfLost: "in=1,", Worker: "w", Nonce: 1 << 63,
			AskedAt: 7, Until: 8, DetachedUntil: 9, Track: "t", Category: "c", Costs: "in=1,", Keys: "user=2:u7,", ParkedUntil: 10, ParkedOn: "user",
			Parking: parking, FreedAt: 40, Since: 41, MaxHold: 11,
		},
		admission.ReceiptRow{Pool: "p", Tenant: "t", Key: "k", Digest: 1 << 63, Statuses: []byte{1}, At: 1, Seq: 2, Owner: "o", RetryFor: 3},
		admission.StreamRow{Pool: "p", First: 1, Gaps: 2},
		admission.EventRow{Pool: "p", Event: admission.Event{
			Offset: 1, Time: 2, At: 3, EventSpec: admission.EventSpec{ID: "i", Type: "paid", Tenant: "t", Key: "k"},
			WorkerID: "w", FailureCode: "Timeout", LimitChange: &admission.LimitChange{Limit: 1, Previous: 2, Cause: 3, KeyValue: "v"},
		}},
		admission.ConsumerRow{Pool: "p", Consumer: admission.Consumer{Tenant: "t", Name: "c", Offset: 1}},
		admission.OpenPauseRow{Pool: "p", Tenant: "t", Bucket: "b", Until: 1},
		admission.UsageResetRow{Pool: "p", Record: admission.UsageReset{
			Budget: admission.UsageBudget{Bucket: "b", Tenant: "t", Value: "v"}, DayEnd: 1, Row: admission.UsageKey{Tenant: "t", Category: "c", Keys: "user=2:u7,"}, Amount: 2,
		}},
		admission.UsageDayRow{Pool: "p", Period: admission.UsagePeriod{TimeZone: "UTC", End: 1, Opened: 2, ClosesAt: 3}},
		admission.UsageRow{Pool: "p", Key: admission.UsageKey{Tenant: "t", Category: "c", Keys: "user=2:u7,"}, Totals: admission.UsageTotals{
			Grants: 1, Done: 2, Failed: 3, Throttled: 4, NotStarted: 5, Expired: 6, SlotMicros: 7, Cost: -8, ExpiredCost: 9, EstimatedCost: 10,
			Meters: []admission.MeterTotal{{Name: "in", Amount: 1, Expired: 2, Estimated: 3}},
		}},
		admission.FinishedRow{Pool: "p", Job: admission.FinishedJob{
			Tenant: "t", Key: "k", Category: "c", Outcome: 1, Attempts: 2, WorkerID: "w", FailureCode: "f", DueAt: 3, StartedAt: 4, FinishedAt: 5, Lane: "l", EarlierCode: "e", Throttles: 8, At: 6, Seq: 7,
		}},
		admission.DoneRow{Pool: "p", Tenant: "t", Key: "d", At: 1, Seq: 2},
		admission.EndedRow{Token: token, Pool: "p", Tenant: "t", At: 1, Seq: 2, Expired: true, Loss: admission.LossRevoked, Settlement: &admission.Settlement{
			Cost: 1, Category: "c", Costs: "in=2,", Keys: "user=2:u7,", Generation: 3, Outcome: admission.OutcomeExpired,
			Unbilled: true, Estimated: true, TenantOnly: true, ActualCost: admission.Absent, ActualCosts: "in=4,", Unrefunded: "b=5,", OpenFence: 6, LedgerKeys: "a=1:b,", RatePercent: 150, Prepaid: "b=1,", Borrowed: true,
		}},
		admission.RequestRow{
			Pool: "p", Tenant: "t", ID: "r", Digest: 1 << 63, Tokens: []admission.Token{token}, Fence: 1, At: 2, Seq: 3, Owner: "o", RetryFor: 4,
		},
	}
}

func TestRowsSurviveStorage(t *testing.T) {
	for _, want := range everyRow() {
		checkFilled(t, reflect.ValueOf(want), fmt.Sprintf("%T", want))
		m, err := new(rowMessage).of(want)
		if err != nil {
			t.Fatal(err)
		}
		got, err := rowFromStorage(m, new([]admission.JobRow))
		if entry, ok := got.(*admission.JobRow); ok {
			got = *entry
		}
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%+v became %+v", want, got)
		}
	}
}

func TestHeadersSurviveStorage(t *testing.T) {
	want := admission.Header{
		Index: 1, T: 2, W: 3, LeaseOffset: 4, Epoch: 5, Grants: 6, Seq: 7, Pools: 8, Revision: 9, AppliedAt: 10, FeatureLevel: 2, Secret: "s",
		Memory: admission.MemoryRow{Budget: 11, Inherited: 12, InheritedBacklog: 13, InheritedRest: 14},
		Clock: admission.ClockRow{
			Ahead: -1, JumpedAt: 2, Back: 3, RepairAt: 4, Since: 5, Seq: 6,
			Sweep: admission.SweepRow{Running: true, Tenant: 1, Key: "k", Occurrence: 2},
		},
	}
	checkFilled(t, reflect.ValueOf(want), "Header")
	if got := mapper.HeaderFromStorage(headerToStorage(want)); got != want {
		t.Errorf("%+v became %+v", want, got)
	}
}

func TestDamagedSnapshotsAreRefused(t *testing.T) {
	good := snapshotBytes(t, busyState(t))
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 4
		if _, _, err := ReadSnapshot(bytes.NewReader(bad)); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("byte %d of %d flipped: %v", i, len(good), err)
		}
		if _, _, err := ReadSnapshot(bytes.NewReader(good[:i])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut to %d bytes of %d: %v", i, len(good), err)
		}
	}
	if _, _, err := ReadSnapshot(bytes.NewReader(append(bytes.Clone(good), 0))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with a byte more: %v", err)
	}
}

func TestSnapshotsOfNewerVersionsAreRefused(t *testing.T) {
	for _, h := range []*storagev1.SnapshotHeader{
		{FormatVersion: snapshotFormat + 1, FeatureLevel: uint32(admission.LatestLevel())},
		{FormatVersion: snapshotFormat, FeatureLevel: uint32(admission.LatestLevel()) + 1},
	} {
		var b bytes.Buffer
		f, err := newFrameWriter(&b)
		if err != nil {
			t.Fatal(err)
		}
		header, err := deterministic.Marshal(h)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.write(headerFrame, header); err != nil {
			t.Fatal(err)
		}
		if _, _, err := ReadSnapshot(&b); !errors.Is(err, ErrUnknownFormat) {
			t.Errorf("%v: %v", h, err)
		}
	}
}

func FuzzReadSnapshot(f *testing.F) {
	good := snapshotBytes(f, busyState(f))
	f.Add(good, uint(0), byte(0))
	f.Add(good[:len(good)/2], uint(9), byte(1))
	f.Fuzz(func(t *testing.T, b []byte, at uint, flip byte) {
		if len(b) > 0 {
			b = bytes.Clone(b)
			b[at%uint(len(b))] ^= flip
		}
		st, _, err := ReadSnapshot(bytes.NewReader(b))
		if err == nil && st == nil {
			t.Error("neither a state nor an error")
		}
	})
}

// noon is when tests with a manual clock begin.
var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// testPolicy has one pool, `mail`, with 4 slots and lanes `high` and `low`.
func testPolicy() admission.Policy {
	return admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "mail", MaxActive: 4, PermitTTL: 30 * time.Second,
		Lanes:      []admission.LanePolicy{{Name: "high"}, {Name: "low"}},
		Categories: map[string]string{"otp": "high", "news": "low"},
	}}}
}
