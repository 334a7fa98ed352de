package format

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
	"github.com/admitd/admit/internal/policy"
)

// This file makes the frozen logs of the set "large". The other sets are too small to reach the memory budget, or to need
// more than one step of the work that the engine spreads over log entries.

func largeLogs(t *testing.T) (logs []frozenLog) {
	t.Helper()
	for _, log := range []struct {
		name string
		play func(*logWriter)
	}{
		{"policy-edits", editLargePool},
		{"memory-limit", fillMemory},
		{"work-budgets", exceedWorkBudgets},
	} {
		w := &logWriter{T: t, state: admission.New()}
		w.apply(admission.Upgrade{Level: admission.LatestLevel()})
		log.play(w)
		logs = append(logs, frozenLog{name: log.name, commands: w.commands})
	}
	return logs
}

// logWriter acts as the leader and its callers. Log entries are 10 ms apart, unless it waits.
type logWriter struct {
	*testing.T
	state    *admission.State
	commands [][]byte
	elapsed  time.Duration
	names    int
	// held has the permits that were granted and are not released yet.
	held []admission.Token
	// refused counts the jobs and Acquires that were refused for lack of memory.
	refused int
}

func (w *logWriter) apply(ops ...admission.Op) []admission.Result {
	w.Helper()
	w.elapsed += 10 * time.Millisecond
	start := time.Date(2030, time.March, 1, 12, 0, 0, 0, time.UTC)
	stamp := Stamp{T: admission.Instant(w.elapsed), W: admission.Wall(start.Add(w.elapsed).UnixNano())}
	stamp.Boundaries = calendar.Boundaries(w.state.MissingBoundaries(stamp.W, ops), stamp.W)
	command := encode(w, stamp, ops...)
	w.commands = append(w.commands, command)
	entry, _, err := DecodeCommand(uint64(len(w.commands)), command)
	if err != nil {
		w.Fatal(err)
	}
	results := w.state.Apply(entry)
	for _, result := range results {
		w.note(result)
	}
	for _, end := range w.state.Ended() {
		w.note(end.Result)
	}
	return results
}

func (w *logWriter) note(result admission.Result) {
	switch r := result.(type) {
	case *admission.PolicyResult:
		if r.Err != nil {
			w.Fatal(r.Err)
		}
	case *admission.AcquireResult:
		if r.Decision.Permit.State == admission.PermitLive {
			w.held = append(w.held, r.Decision.Permit.Token)
		}
		if r.Decision.Shed != nil && r.Decision.Shed.LacksMemory() {
			w.refused++
		}
	case *admission.NextDueResult:
		for _, claim := range r.Claims {
			w.held = append(w.held, claim.Permit.Token)
		}
	case *admission.ScheduleResult:
		for _, job := range r.Jobs {
			if job.Err != nil && strings.Contains(job.Err.Message, "memory") {
				w.refused++
			}
		}
	}
}

// tick applies n log entries without operations.
func (w *logWriter) tick(n int) {
	for range n {
		w.apply()
	}
}

func (w *logWriter) applyPolicy(text string) {
	w.Helper()
	_, parsed, err := policy.Load("policy", []byte(text))
	if err != nil {
		w.Fatal(err)
	}
	w.apply(admission.ApplyPolicy{Policy: parsed, ExpectedRevision: admission.AnyRevision, Force: true, Drain: true})
}

const nameFormat = "name-%07d"

// name returns a new key or ID.
func (w *logWriter) name() string {
	w.names++
	return fmt.Sprintf(nameFormat, w.names)
}

func (w *logWriter) user() admission.Keys {
	return admission.NewKeys(map[string]string{"user": w.name()})
}

// each applies n operations, 500 in each log entry.
func (w *logWriter) each(n int, op func(i int) admission.Op) {
	for from := 0; from < n; from += 500 {
		var ops []admission.Op
		for i := from; i < min(from+500, n); i++ {
			ops = append(ops, op(i))
		}
		w.apply(ops...)
	}
}

// schedule adds n jobs that are due now, 250 in each call.
func (w *logWriter) schedule(pool string, n int, job func(i int) admission.JobSpec) {
	for from := 0; from < n; from += 250 {
		op := &admission.Schedule{Pool: pool, RequestID: w.name()}
		for i := from; i < min(from+250, n); i++ {
			spec := job(i)
			spec.Key, spec.Relative = w.name(), true
			op.Jobs = append(op.Jobs, spec)
		}
		w.apply(op)
	}
}

func (w *logWriter) claim(pool string, n int) {
	w.apply(&admission.NextDue{Pool: pool, MaxItems: n, WorkerID: "worker", Batch: len(w.commands)%2 == 0})
}

// releaseAll releases the held permits with the outcomes, in turn.
func (w *logWriter) releaseAll(outcomes ...admission.Outcome) {
	tokens := w.held
	w.held = nil
	w.each(len(tokens), func(i int) admission.Op {
		op := &admission.Release{Token: tokens[i], Outcome: outcomes[i%len(outcomes)], ActualCost: admission.Absent, RetryAfter: admission.Absent}
		if op.Outcome != admission.OutcomeDone {
			op.FailureCode = "http.503"
		}
		return op
	})
}

func tenantName(i int) string { return fmt.Sprintf("tenant-%04d", i) }

// editLargePool makes each kind of edit while the one before it has not reached all tenants, and serves calls meanwhile.
func editLargePool(w *logWriter) {
	const tenants = 3000
	text := `
pools:
- name: p
  permit_ttl: 10m
  events: {}
  limits: {new_tenants_per_second: 100000}
  buckets:
  - {name: provider, scope: POOL, capacity: 5000, refill: 5000, period: 1s}
  - {name: own, scope: TENANT, capacity: 2, refill: 2, period: 1h}
  - {name: user, scope: KEY, key: user, capacity: 1, refill: 1, period: 1h, categories: [login]}
  lanes: [{name: urgent}, {name: bulk, leave_tokens: {provider: 10}}]
  categories: {login: urgent, mail: bulk, report: bulk}
  tenants: {defaults: {max_active: 1}}
`
	w.applyPolicy(text)
	w.schedule("p", 2*tenants, func(i int) admission.JobSpec {
		return admission.JobSpec{Tenant: tenantName(i % tenants), Category: []string{"mail", "report"}[i/tenants], Cost: int64(1 + i%2)}
	})
	w.claim("p", 500)
	for round, edit := range [][2]string{
		{"capacity: 2, refill: 2, period: 1h", "capacity: 4, refill: 4, period: 1s"},
		{"max_active: 1", "max_active: 2"},
		{"provider: 10}", "provider: 4999}"},
		{"provider: 4999}", "provider: 10}"},
		{"report: bulk", "report: urgent"},
		{"[{name: urgent}, ", "[{name: urgent}, {name: middle}, "},
		{"capacity: 1, refill: 1", "capacity: 3, refill: 3"},
		{"capacity: 4, refill: 4", "capacity: 1, refill: 1"},
	} {
		text = strings.Replace(text, edit[0], edit[1], 1)
		w.applyPolicy(text)
		w.each(100, func(i int) admission.Op {
			tenant := tenantName((round + 29*i) % tenants)
			if i%2 == 0 {
				return &admission.Take{Pool: "p", Parts: []admission.TakePart{{Tenant: tenant, Buckets: []string{"own"}, Tokens: 1}}}
			}
			return &admission.Acquire{Pool: "p", Tenant: tenant, Category: "login", Cost: 1, Keys: w.user(), MaxWait: time.Minute}
		})
		w.claim("p", 600)
		w.releaseAll(admission.OutcomeDone, admission.OutcomeFailed, admission.OutcomeNotStarted)
	}
	w.tick(12)
}

// fillMemory fills each table until calls are refused, lowers the budget, and drains the backlog with failures.
func fillMemory(w *logWriter) {
	const budget = 2 << 20
	w.applyPolicy(`
pools:
- name: mail
  permit_ttl: 10m
  retry: {max_attempts: 2, base: 1ms, max: 1ms}
  events: {}
  usage: {}
  finished_jobs: {}
  limits: {new_tenants_per_second: 100000}
  lanes: [{name: urgent}, {name: bulk, batch: {size: 5}}]
  categories: {code: urgent, campaign: bulk}
- name: api
  permit_ttl: 10m
  usage: {}
  limits: {new_tenants_per_second: 100000}
  buckets: [{name: user, scope: KEY, key: user, capacity: 5, refill: 5, period: 1h}]
`)
	w.apply(admission.SetMemoryBudget{Bytes: budget})
	untilRefused := func(what string, calls func()) {
		for before, tries := w.refused, 0; w.refused == before; tries++ {
			if tries == 1000 {
				w.Fatalf("no %s were refused: %+v", what, w.state.Memory())
			}
			calls()
		}
	}
	jobs := func(spec admission.JobSpec) {
		untilRefused("jobs", func() { w.schedule("mail", 250, func(int) admission.JobSpec { return spec }) })
	}
	logins := func(tenant string, n int) {
		w.each(n, func(i int) admission.Op {
			op := &admission.Acquire{Pool: "api", Tenant: tenant, Cost: 1, Keys: w.user(), RequestID: w.name()}
			switch i % 10 {
			case 0:
				op.DedupeKey = w.name()
			case 1:
				op.LockKey, op.MaxWait = "lock", time.Second
			}
			return op
		})
	}
	jobs(admission.JobSpec{Tenant: "large", Category: "campaign", Dedupe: true})
	jobs(admission.JobSpec{Tenant: "large", Category: "code"})
	logins("large", 100)
	untilRefused("Acquires", func() { logins("busy", 100) })
	w.releaseAll(admission.OutcomeDone)
	for i := range 4 {
		jobs(admission.JobSpec{Tenant: tenantName(i), Category: "campaign", Group: "spring", LockKey: "list", Ordered: i%2 == 0})
	}
	untilRefused("new tenants", func() {
		w.each(100, func(int) admission.Op {
			return &admission.Acquire{Pool: "api", Tenant: w.name(), Cost: 1, Keys: w.user(), RateOnly: true}
		})
	})
	w.schedule("mail", 500, func(int) admission.JobSpec { return admission.JobSpec{Tenant: w.name(), Category: "campaign"} })
	w.each(100, func(int) admission.Op {
		return &admission.PutTenants{Pool: "api", Rows: []admission.TenantPut{{Tenant: admission.TenantPolicy{ID: w.name(), Weight: 2}}}}
	})
	w.each(300, func(int) admission.Op {
		return &admission.Publish{Pool: "mail", Events: []admission.EventSpec{{ID: w.name(), Type: "sent", Tenant: "busy"}}}
	})
	for round := range 12 {
		if round == 3 {
			w.apply(admission.SetMemoryBudget{Bytes: budget / 2})
		}
		w.claim("mail", 400)
		w.each(20, func(i int) admission.Op { // replaces the first jobs, some of which are running
			job := admission.JobSpec{Tenant: "large", Key: fmt.Sprintf(nameFormat, 2+20*round+i), Category: "campaign", Route: "again", Relative: true}
			return &admission.Schedule{Pool: "mail", Jobs: []admission.JobSpec{job}}
		})
		logins("large", 20)
		logins("small", 2)
		w.schedule("mail", 2, func(i int) admission.JobSpec {
			return admission.JobSpec{Tenant: "small", Category: []string{"code", "campaign"}[i]}
		})
		w.releaseAll(admission.OutcomeDone, admission.OutcomeFailed, admission.OutcomeDone, admission.OutcomeDead)
	}
	w.apply(&admission.PurgeDead{Pool: "mail", Limit: admission.MaxRedrive})
	jobs(admission.JobSpec{Tenant: "large", Category: "campaign", Every: time.Hour})
}

// exceedWorkBudgets makes thousands of waiters, permits or jobs change at the same moment.
func exceedWorkBudgets(w *logWriter) {
	w.applyPolicy(`
pools:
- name: p
  permit_ttl: 30s
  retry: {max_attempts: 1}
  events: {}
  finished_jobs: {}
  lanes: [{name: urgent}, {name: bulk}]
  categories: {call: urgent, mail: bulk}
  tenants: {defaults: {max_active: 100}}
`)
	lane := admission.Pause{Pool: "p", Kind: admission.TargetLane, Name: "bulk"}
	group := admission.Pause{Pool: "p", Kind: admission.TargetGroup, Tenant: "large", Name: "spring"}
	pauseAndResume := func(op admission.Pause) {
		for _, op.Resume = range []bool{false, true} {
			w.apply(op)
			w.claim("p", 20)
		}
	}
	w.each(2000, func(i int) admission.Op {
		return &admission.Acquire{Pool: "p", Tenant: tenantName(i % 2), Category: "call", Cost: 1, MaxWait: time.Minute}
	})
	w.apply(&admission.PutTenants{Pool: "p", Rows: []admission.TenantPut{{Tenant: admission.TenantPolicy{ID: tenantName(0), MaxActive: 5000}}}})
	w.tick(4)
	w.schedule("p", 1200, func(int) admission.JobSpec {
		return admission.JobSpec{Tenant: "large", Category: "mail", Group: "spring", LockKey: w.name()}
	})
	w.schedule("p", 1500, func(i int) admission.JobSpec {
		return admission.JobSpec{Tenant: tenantName(i % 700), Category: "mail", DeadlineIn: time.Minute}
	})
	pauseAndResume(group)
	pauseAndResume(lane)
	w.elapsed += 2 * time.Minute // the permits expire, the waits end and the deadlines pass
	w.tick(5)
	w.held = nil
	w.apply(&admission.Redrive{Pool: "p", Limit: admission.MaxRedrive})
	w.apply(&admission.CancelEntries{Pool: "p", Group: "spring"})
	w.apply(&admission.DeleteTenant{Pool: "p", Tenant: "large"})
	for range 5 {
		w.claim("p", 300)
		w.releaseAll(admission.OutcomeDone)
	}
}
