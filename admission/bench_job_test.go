package admission

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"
)

func scatteredID(i int) string {
	r := rand.New(rand.NewPCG(uint64(i), 0))
	return fmt.Sprintf("%016x-%016x-%02d", r.Uint64(), r.Uint64(), i%100)
}

func campaignJob(i int) JobSpec {
	return JobSpec{Tenant: "acme", Key: fmt.Sprint("june/", 1_000_000+i), Category: "bulk", Group: "june", Route: "june", Dedupe: true, Relative: true}
}

func plainJob(i int) JobSpec { return JobSpec{Tenant: "acme", Key: scatteredID(i), Relative: true} }

// jobShape is a kind of backlog. most is the heap that one of its jobs may take, or 0 for whatever it is charged.
type jobShape struct {
	name     string
	spec     func(i int) JobSpec
	failures int
	most     int64
}

func plainJobWith(change func(spec *JobSpec, id string)) func(int) JobSpec {
	return func(i int) JobSpec {
		spec := plainJob(i)
		change(&spec, scatteredID(i))
		return spec
	}
}

var jobShapes = []jobShape{
	{"campaign", campaignJob, 0, 50},
	{"plain", plainJob, 0, 80},
	{"failed twice", plainJob, 2, 0},
	{"failed eight times", plainJob, 8, 400},
	{"dead", plainJobWith(func(s *JobSpec, _ string) { s.MaxAttempts = 2 }), 2, 0},
	{"dead from its own route", plainJobWith(func(s *JobSpec, id string) { s.MaxAttempts, s.Route, s.Group = 1, id, id }), 1, 0},
	{"recurring", plainJobWith(func(s *JobSpec, _ string) { s.Every = time.Hour }), 0, 0},
	{"deadline", plainJobWith(func(s *JobSpec, _ string) { s.DeadlineIn = time.Hour }), 0, 0},
	{"own route", plainJobWith(func(s *JobSpec, id string) { s.Route = id }), 0, 0},
	{"own group", plainJobWith(func(s *JobSpec, id string) { s.Group = id }), 0, 0},
	{"own tenant", plainJobWith(func(s *JobSpec, id string) { s.Tenant = id }), 0, 0},
	{"ordered webhook", plainJobWith(func(s *JobSpec, id string) { s.Route, s.LockKey, s.Ordered = id, id, true }), 0, 0},
}

func (b *bench) load(jobs int, spec func(int) JobSpec) {
	for from := 0; from < jobs; from += 1000 {
		op := &Schedule{Pool: "p"}
		for i := from; i < min(from+1000, jobs); i++ {
			op.Jobs = append(op.Jobs, spec(i))
		}
		b.apply(time.Millisecond, op)
	}
	for b.countingDue() {
		b.apply(0)
	}
}

// work claims that many jobs in polls of 100, and releases them.
func (b *bench) work(jobs int, worker string, outcome Outcome, code string) {
	for jobs > 0 {
		claims := b.apply(time.Millisecond, &NextDue{Pool: "p", MaxItems: min(jobs, 100), WorkerID: worker})[0].(*NextDueResult).Claims
		releases := make([]Op, len(claims))
		for i := range claims {
			releases[i] = &Release{Token: claims[i].Permit.Token, Outcome: outcome, FailureCode: code, ActualCost: Absent, RetryAfter: Absent}
		}
		b.apply(time.Millisecond, releases...)
		jobs -= len(claims)
	}
}

func backlogPolicy() PoolPolicy {
	p := marketing
	p.Defaults.Lane, p.Retry = "low", RetryPolicy{Base: time.Hour, Max: time.Hour, MaxAttempts: 20}
	return p
}

// measure returns the live heap and the charge of one of that many jobs.
func (shape *jobShape) measure(jobs int) (heap, charge int64) {
	s := newBench(backlogPolicy())
	before := liveHeap()
	s.load(jobs, shape.spec)
	for i := range shape.failures {
		s.apply(2 * time.Hour)
		s.work(jobs, fmt.Sprint("worker-7f9c6d5b8-abcd", i), OutcomeFailed, "http.503")
	}
	for range jobs / 100 { // the ended permits expire
		s.apply(time.Second)
	}
	s.apply(10 * time.Minute)
	heap, use := liveHeap()-before, s.Memory()
	runtime.KeepAlive(s)
	return (heap - use.History) / int64(jobs), use.Used / int64(jobs)
}

func TestAJobTakesNoMoreThanItIsCharged(t *testing.T) {
	for _, shape := range jobShapes {
		jobs := 5000
		if shape.name == "campaign" { // enough to fill its pages
			jobs = 30_000
		}
		heap, charge := shape.measure(jobs)
		if heap > cmp.Or(shape.most, charge) || heap < charge/2 {
			t.Errorf("%s: a job takes %d bytes and is charged %d", shape.name, heap, charge)
		}
	}
}

// BenchmarkMemoryByShape reports the live heap of a job, and what memory_job.go charges for it.
func BenchmarkMemoryByShape(b *testing.B) {
	for _, shape := range jobShapes {
		b.Run(shape.name, func(b *testing.B) {
			for b.Loop() {
				heap, charge := shape.measure(50_000)
				b.ReportMetric(float64(heap), "B/job")
				b.ReportMetric(float64(charge), "charged-B/job")
			}
		})
	}
}

// BenchmarkJobLife schedules a backlog, and then claims and finishes each job.
func BenchmarkJobLife(b *testing.B) {
	const jobs = 200_000
	for _, shape := range jobShapes[:2] {
		b.Run(shape.name, func(b *testing.B) {
			for b.Loop() {
				s := newBench(backlogPolicy())
				s.load(jobs, shape.spec)
				s.work(jobs, "worker-7f9c6d5b8-abcde", OutcomeDone, "")
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*jobs), "ns/job")
		})
	}
}
