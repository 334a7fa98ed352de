package simulate

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

// Workload is what a run simulates: a workload file that has been read, a replay, or both.
type Workload struct {
	Name     string
	Duration time.Duration
	// Drain is the longest time that the run continues after Duration, to finish the remaining work. A replay
	// continues longer if recorded requests are still unfinished.
	Drain time.Duration
	// Start is the wall-clock time at which it begins.
	Start    admission.Wall
	Seed     uint64
	Streams  []*Stream
	Workers  []*Workers
	Backends []*Backend
	// Watch, unless nil, is called periodically with the virtual time so far, up to Duration.
	Watch func(at time.Duration)
	// Charts adds charts and the per-tenant impact to a simulation's report. A replay always has them.
	Charts bool

	// replay and about are nil in a simulation.
	replay *Replay
	about  *ReplayReport

	policy admission.Policy
	// plans has the plan that the streams assign to each tenant.
	plans  map[poolTenant]string
	expect []expectation
}

// without returns a copy of the workload without the named streams, and without expectations.
func (w *Workload) without(streams []string) *Workload {
	out := *w
	out.expect, out.Watch = nil, nil
	out.Streams = slices.DeleteFunc(slices.Clone(w.Streams), func(s *Stream) bool { return slices.Contains(streams, s.Name) })
	return &out
}

// Stream is one kind of work, from one tenant or from several that behave alike.
type Stream struct {
	Name    string
	Pool    string
	Tenants []string
	// Plan is the plan that its tenants are put on, or empty.
	Plan     string
	Category string
	Cost     int64
	// Costs are by meter. ActualCost (or Absent), ActualCosts and Observed go with each release.
	Costs, ActualCosts, Observed admission.Amounts
	ActualCost                   int64
	ReportLimits                 bool
	// DeadlineAt and DeadlineIn are the absolute and relative deadlines of scheduled jobs, or 0.
	DeadlineAt admission.Wall
	DeadlineIn time.Duration
	// MaxHold and MaxAttempts are 0 to use the pool's settings. Ordered applies to due work with a lock
	// key.
	MaxHold     time.Duration
	MaxAttempts int32
	Ordered     bool
	// Routes is the number of routes over which each tenant's scheduled jobs are spread.
	Routes int64
	// RandomKeys picks each job's key values, lock key and route at random, instead of round robin.
	RandomKeys bool
	Arrivals   arrivals
	Work       spread
	// FailureRate and ThrottleRate are the probabilities, from 0 to 1, that an attempt fails or is
	// throttled.
	FailureRate  float64
	ThrottleRate float64
	// RetryAfter is what the provider asks for when it throttles, or Absent.
	RetryAfter time.Duration
	Bucket     string
	// Backend is the name of the backend that the stream's jobs call, or empty.
	Backend string
	Outage  Outage

	keys  map[string]keyValues
	locks keyValues
	node  *yaml.Node
	// given has the YAML node of each field that the file sets, by name.
	given map[string]*yaml.Node
	// by is the group of workers that calls Acquire for the stream's jobs. It is nil for due work, which
	// polls claim.
	by *Workers
}

// arrivalKind is how work arrives.
type arrivalKind uint8

const (
	arriveConstant arrivalKind = iota + 1
	arrivePoisson
	arriveBurst
	arriveZipf
)

var arrivalKinds = map[string]arrivalKind{
	"constant": arriveConstant, "poisson": arrivePoisson, "burst": arriveBurst, "zipf": arriveZipf,
}

// arrivals describes when a stream's jobs arrive. The rate or count is for each tenant, except with zipf,
// where it is for all together.
type arrivals struct {
	kind arrivalKind
	// rate is in jobs per second.
	rate     float64
	exponent float64
	count    int64
	from     time.Duration // for a burst, its time
	until    time.Duration
}

// jobs returns the expected number of arrivals for that many tenants.
func (a arrivals) jobs(tenants int) float64 {
	switch a.kind {
	case arriveBurst:
		return float64(a.count) * float64(tenants)
	case arriveZipf:
		return a.rate * (a.until - a.from).Seconds()
	default:
		return a.rate * (a.until - a.from).Seconds() * float64(tenants)
	}
}

// spread is a distribution of durations: constant at lo, exponential or log-normal with mean lo, or uniform
// from lo to hi.
type spread struct {
	exponential, lognormal bool
	lo, hi                 time.Duration
}

// workerKind is how workers get permits: by polling, with Acquire, or as sidecars.
type workerKind uint8

const (
	workPoll workerKind = iota + 1
	workLongPoll
	workWait
	workAcquire
	workSidecar
)

var workerKinds = map[string]workerKind{
	"poll": workPoll, "long_poll": workLongPoll, "wait": workWait, "acquire": workAcquire,
	"sidecar": workSidecar,
}

// due reports whether the workers claim scheduled jobs with NextDue, instead of calling Acquire.
func (k workerKind) due() bool { return k == workPoll || k == workLongPoll }

// Workers describes a group of identical workers.
type Workers struct {
	Name string
	Pool string
	kind workerKind
	// Count is the number of workers. For workers that call Acquire, 0 means a new worker for each job.
	Count int64
	// MaxItems is the most jobs that a polling worker runs at once.
	MaxItems   int64
	Interval   time.Duration
	Lanes      []string
	Categories []string
	Streams    []string
	MaxWait    time.Duration
	// Drop gives up a job that is shed instead of asking again.
	Drop bool
	TTL  time.Duration
	// Start is when the workers start, relative to the start of the run.
	Start time.Duration
	// CrashRate is the fraction of attempts whose worker crashes. CrashAt is when all Count workers crash
	// (0: never).
	CrashRate float64
	CrashAt   time.Duration
	// Tokens is how many bucket tokens a sidecar asks for in one lease, raised to the job's cost if that is
	// more. 0 disables leasing.
	Tokens int64
	// Restart is how long a crashed worker takes to restart. A sidecar restarts at once.
	Restart time.Duration
}
