package admission

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// These laws use only what producers and workers observe.

func eachScheduleSeed(t *testing.T, test func(*testing.T, *rand.Rand)) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// Each job runs exactly once, however its request is split, cut short, shed and retried.
func TestRetriedSchedulesRunEachJobOnce(t *testing.T) {
	eachScheduleSeed(t, func(t *testing.T, r *rand.Rand) {
		s := tell(t, PoolPolicy{Limits: LimitsPolicy{EntriesPerTenant: 6}})
		runs := map[string]int{}
		work := func(n int) {
			for _, c := range s.poll(n) {
				runs[c.Key]++
				s.release(c.Permit.Token)
			}
		}
		requests := make([]Schedule, 5)
		for i := range requests {
			requests[i] = Schedule{Pool: "p", RequestID: fmt.Sprint(i)}
			for k := range 6 {
				requests[i].Entries = append(requests[i].Entries, in(0, "a", fmt.Sprint(i, "-", k)))
			}
		}
		for range 20 {
			for _, part := range requests[r.IntN(5)].Split(func(e []EntrySpec, from int) int { return from + 1 + r.IntN(len(e)-from) }) {
				if r.IntN(3) > 0 {
					s.do(part)
				}
			}
			work(1 + r.IntN(2))
			s.wait(25 * time.Second)
			s.State = restored(t, s.State)
		}
		work(6)
		for _, op := range requests {
			s.do(&op)
			work(6)
			for _, e := range op.Entries {
				want(t, "runs of "+e.Key, runs[e.Key], 1)
			}
		}
	})
}

// A run starts after every Schedule with rerun, and no run is cancelled or overlaps another.
func TestRerunsAreNeitherLostNorConcurrent(t *testing.T) {
	eachScheduleSeed(t, func(t *testing.T, r *rand.Rand) {
		s := tell(t, PoolPolicy{PermitTTL: time.Minute, Retry: RetryPolicy{MaxAttempts: 1}})
		var running []Claim
		owed := "" // the group of the latest Schedule that no run has followed
		for range 150 {
			switch step := r.IntN(7); {
			case step < 2:
				owed = fmt.Sprint(r.IntN(2))
				s.plan(EntrySpec{Tenant: "a", Key: "k", Group: owed, Rerun: true})
			case step < 4:
				claims := s.poll(2)
				want(t, "a run starts", len(claims) == 1, owed != "" && running == nil)
				if len(claims) > 0 {
					want(t, "group", claims[0].Group, owed)
					running, owed = claims, ""
				}
			case step == 4 && running != nil:
				outcome := []Outcome{OutcomeDone, OutcomeFailed, OutcomeDead}[r.IntN(3)]
				want(t, "release", s.release(running[0].Permit.Token, with(outcome)).Result, LeaseReleased)
				running = nil
			case step == 5:
				s.wait(time.Minute)
				running = nil
			default:
				s.State = restored(t, s.State)
			}
		}
	})
}

// A dedupe key runs unless it is running or finished within done_retention.
func TestDedupeRunsOncePerRetention(t *testing.T) {
	eachScheduleSeed(t, func(t *testing.T, r *rand.Rand) {
		const retention = 5 // minutes
		s := tell(t, PoolPolicy{PermitTTL: time.Hour, DoneRetention: retention * time.Minute})
		running, freeAt := map[string]Token{}, map[string]int{}
		for minute := range 50 {
			tenant := fmt.Sprint(r.IntN(2))
			token, busy := running[tenant]
			s.plan(EntrySpec{Tenant: tenant, Key: "k", Group: fmt.Sprint(r.IntN(2)), Dedupe: true})
			claims := s.poll(2)
			want(t, "a run starts", len(claims) == 1, !busy && minute >= freeAt[tenant])
			if len(claims) > 0 {
				running[tenant] = claims[0].Permit.Token
			} else if busy {
				want(t, "release", s.release(token).Result, LeaseReleased)
				delete(running, tenant)
				freeAt[tenant] = minute + retention
			}
			s.wait(time.Minute)
			s.State = restored(t, s.State)
		}
	})
}

// More keys expire at once than one log entry removes.
func TestDedupeExpiresBeforeCleanup(t *testing.T) {
	s := tell(t, PoolPolicy{DoneRetention: time.Hour})
	s.quick = true
	var last EntrySpec
	for i := range 5 * forgetBatch {
		last = EntrySpec{Tenant: "a", Key: fmt.Sprint(i), Dedupe: true}
		s.plan(last)
		s.release(s.poll(1)[0].Permit.Token)
	}
	s.wait(time.Hour)
	if got := s.plan(last); !slices.Equal(got, []ScheduledEntry{{Status: Scheduled}}) {
		t.Fatalf("after done_retention: %+v", got)
	}
	s.release(s.poll(1)[0].Permit.Token)
	s.wait(time.Second)
	want(t, "after the second run", s.plan(last)[0].Status, ScheduleDuplicate)
}

func TestScheduleOptionsRequireLevel2(t *testing.T) {
	for field, op := range map[string]*Schedule{
		"":           {Entries: []EntrySpec{{}}},
		"request_id": {RequestID: "r"},
		"dedupe":     {Entries: []EntrySpec{{}, {Dedupe: true}}},
		"rerun":      {Entries: []EntrySpec{{}, {Rerun: true}}},
	} {
		level, got := RequiredLevel(op)
		want(t, "field", got, field)
		want(t, field+" requires level 2", level == Level2, field != "")
	}
}
