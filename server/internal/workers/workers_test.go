package workers

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

type fixture struct {
	*Registry
	at time.Time
}

func newFixture() *fixture {
	f := &fixture{at: time.Unix(0, 0)}
	f.Registry = New(func() time.Time { return f.at })
	return f
}

func (f *fixture) pass(d time.Duration) { f.at = f.at.Add(d) }

func (f *fixture) poll(who Poller) func() { return f.Poll("p", who, func() bool { return true }) }

func TestUnpolled(t *testing.T) {
	f := newFixture()
	check := func(what, lane string, running map[string]int64, want time.Duration) {
		t.Helper()
		if _, got := f.View("p").Unpolled(oneJob(lane, ""), func() map[string]int64 { return running }); got != want {
			t.Errorf("%s: unpolled for %v, want %v", what, got, want)
		}
	}
	check("a new leader", "high", nil, 0)
	end := f.poll(Poller{Worker: "w", Lanes: []string{"high"}})
	f.pass(time.Minute)
	check("an open poll", "high", nil, 0)
	check("another lane", "low", nil, time.Minute)
	end()
	f.pass(3 * time.Hour)
	check("a dead worker", "high", nil, 3*time.Hour)
	check("a worker with a long job", "high", map[string]int64{"w": 1}, 0)
	check("a long job, and another lane", "low", map[string]int64{"w": 1}, 3*time.Hour+time.Minute)
	check("a job from before this leader", "low", map[string]int64{"earlier": 1}, 0)
	f.SetLeading(false)
	f.poll(Poller{Worker: "forwarded"})
	f.SetLeading(true)
	f.pass(time.Minute)
	check("after an election", "high", nil, time.Minute)
	f.poll(Poller{Worker: "dedicated", Tenant: "vip"})
	check("another tenant's worker", "high", nil, time.Minute)
	check("another tenant's busy worker", "high", map[string]int64{"dedicated": 1}, time.Minute)
	f.poll(Poller{Worker: "own", Tenant: "acme"})
	check("its own worker", "high", nil, 0)
}

func oneJob(lane, category string) *admission.CategoryJobs {
	return &admission.CategoryJobs{LaneJobs: admission.LaneJobs{Lane: lane, ByTenant: map[string]int64{"acme": 1}}, Category: category, LaneAge: 24 * time.Hour}
}

func TestALaneIsUnpolledOnlySinceItWasAdded(t *testing.T) {
	f := newFixture()
	f.pass(time.Hour)
	for age, want := range map[time.Duration]time.Duration{5 * time.Second: 0, time.Minute: time.Minute, 2 * time.Hour: time.Hour} {
		jobs := oneJob("new", "")
		jobs.LaneAge = age
		if _, got := f.View("p").Unpolled(jobs, func() map[string]int64 { return nil }); got != want {
			t.Errorf("a lane added %v ago: unpolled for %v, want %v", age, got, want)
		}
	}
}

func TestAWorkerServesOnlyItsCategories(t *testing.T) {
	f := newFixture()
	f.poll(Poller{Worker: "w", Categories: []string{"export"}})
	f.pass(time.Minute)
	f.Claimed("p", "low", "export")
	for category, served := range map[string]bool{"export": true, "email": false, "": false} {
		v, jobs := f.View("p"), oneJob("low", category)
		jobs.Except = []string{"email", "export"}
		n, _ := v.Unpolled(jobs, func() map[string]int64 { return map[string]int64{"w": 1} })
		if (n == 0) != served || (v.Runnable(jobs) == 1) != served {
			t.Errorf("category %q: %d unpolled and %d runnable", category, n, v.Runnable(jobs))
		}
	}
}

func TestWorkersMergesPollsAndJobs(t *testing.T) {
	f := newFixture()
	f.poll(Poller{Worker: "busy", Lanes: []string{"low"}})()
	f.poll(Poller{Worker: "gone"})()
	f.pass(forgetAfter - time.Second)
	f.poll(Poller{Worker: "two", Lanes: []string{"low"}, Tenant: "acme"})()
	f.poll(Poller{Worker: "two", Lanes: []string{"high"}})
	f.pass(time.Second)
	got := fmt.Sprint(f.View("p").Workers(map[string]int64{"busy": 2, "earlier": 1}))
	if want := "[{busy [low] [] [] 2 10m0s true} {earlier [] [] [] 1 0s false} {two [high low] [] [] 0 0s true}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheTableIsBounded(t *testing.T) {
	f := newFixture()
	f.Poll("typo", Poller{}, func() bool { return false })()
	f.poll(Poller{Worker: "w", Tenant: "quiet"})()
	for i := range 2 * MaxPollers {
		f.poll(Poller{Worker: fmt.Sprint(i)})()
		f.poll(Poller{Worker: fmt.Sprint(i), Tenant: "noisy"})()
	}
	byTenant := map[string]int{}
	for _, p := range f.View("p").Pollers {
		byTenant[p.Tenant]++
	}
	if got, want := fmt.Sprint(byTenant), fmt.Sprint(map[string]int{"": MaxPollers, "noisy": maxPerTenant, "quiet": 1}); got != want || len(f.pools) != 1 {
		t.Errorf("got %s in %d pools, want %s in one", got, len(f.pools), want)
	}
	if f.Keep(nil); len(f.pools) != 0 {
		t.Error("a removed pool is remembered")
	}
}

func TestALaneStaysRunnableBetweenShortJobs(t *testing.T) {
	f := newFixture()
	check := func(lane string, now, want int64) {
		t.Helper()
		if got := f.View("p").Runnable(&admission.CategoryJobs{LaneJobs: admission.LaneJobs{Lane: lane, Running: now}}); got != want {
			t.Errorf("lane %s with %d jobs at %v: got %d, want %d", lane, now, f.at, got, want)
		}
	}
	defer f.poll(Poller{Worker: "w"})()
	f.Claimed("p", "busy", "any")
	f.pass(time.Minute)
	check("busy", 0, 1)
	check("busy", 7, 7)
	check("idle", 0, 0)
	f.pass(time.Second)
	check("busy", 0, 0)
}

func TestARefusedPollServesNothing(t *testing.T) {
	f := newFixture()
	f.poll(Poller{Worker: "w", Categories: []string{"export"}})
	f.pass(time.Minute)
	f.Poll("p", Poller{Worker: "typo", Categories: []string{"email", "emial"}}, func() bool { return false })()
	if n, _ := f.View("p").Unpolled(oneJob("low", "email"), func() map[string]int64 { return nil }); n != 1 {
		t.Errorf("%d emails are unpolled, want 1", n)
	}
}

func TestABusyKindDoesNotHideAnotherWithItsWorkerID(t *testing.T) {
	f := newFixture()
	f.poll(Poller{Categories: []string{"email"}})()
	f.poll(Poller{Categories: []string{"export"}})
	f.pass(time.Minute)
	v := f.View("p")
	if n, _ := v.Unpolled(oneJob("low", "email"), func() map[string]int64 { return map[string]int64{"": 1} }); n != 1 {
		t.Errorf("%d emails are unpolled, want 1", n)
	}
	for needs, want := range map[admission.WorkerNeed]time.Duration{admission.AnyWorker: 59 * time.Minute, admission.BusyWorker: 0} {
		wait := &admission.Starvation{
			Queue: admission.WorkerQueue{Lane: "low", Category: "email"}, Waited: time.Hour,
			Needs: needs, Rivals: []admission.WorkerQueue{{Lane: "low", Category: "export"}},
		}
		if got := v.Starved(wait, func() map[string]int64 { return map[string]int64{"": 1} }); got != want {
			t.Errorf("with need %d, emails have starved for %v, want %v", needs, got, want)
		}
	}
}
