package simulate

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/admitd/admit/admission"
)

// Workload is a workload file that has been read.
type Workload struct {
	Name     string
	Duration time.Duration
	// Drain is how much longer it goes on, at most, until all work is done.
	Drain time.Duration
	// Start is the wall-clock time at which it begins.
	Start    admission.Wall
	Seed     uint64
	Streams  []*Stream
	Workers  []*Workers
	Backends []*Backend
	// Watch is told now and then how far a run has got, of Duration. It may be nil.
	Watch func(at time.Duration)
	// Charts makes a simulation report what a replay does, with its charts.
	Charts bool

	// replay and about are nil in a simulation.
	replay *Replay
	about  *ReplayReport

	policy admission.Policy
	// plans are those that the streams give their tenants.
	plans  map[poolTenant]string
	expect []expectation
}

// without returns the workload without some of its streams, and expecting nothing.
func (w *Workload) without(streams []string) *Workload {
	out := *w
	out.expect, out.Watch = nil, nil
	out.Streams = slices.DeleteFunc(slices.Clone(w.Streams), func(s *Stream) bool { return slices.Contains(streams, s.Name) })
	return &out
}

// Stream is work of one kind from one tenant or from several alike.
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
	// DeadlineAt or DeadlineIn is that of due work, or 0.
	DeadlineAt admission.Wall
	DeadlineIn time.Duration
	// MaxHold and MaxAttempts are 0 for the pool's. Ordered applies to due work with a lock key.
	MaxHold     time.Duration
	MaxAttempts int32
	Ordered     bool
	// Routes is among how many routes the due work of each tenant is spread.
	Routes int64
	// RandomKeys draws each job's turn in its keys, locks and routes, which otherwise go round.
	RandomKeys bool
	Arrivals   arrivals
	Work       spread
	// FailureRate and ThrottleRate are parts of 1 of all attempts.
	FailureRate  float64
	ThrottleRate float64
	// RetryAfter is what the provider asks for when it throttles, or Absent.
	RetryAfter time.Duration
	Bucket     string
	// Backend names the one that its jobs call, or is empty.
	Backend string
	Outage  Outage

	keys  map[string]keyValues
	locks keyValues
	node  *yaml.Node
	// given are the values of its fields, by name.
	given map[string]*yaml.Node
	// by are the workers who ask for its permits; nil for due work.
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

// arrivals say when work arrives: for each tenant of the stream, or with zipf for
// all together.
type arrivals struct {
	kind arrivalKind
	// rate is in jobs per second.
	rate     float64
	exponent float64
	count    int64
	from     time.Duration // of a burst, the one moment
	until    time.Duration
}

// jobs is about how many arrive.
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

// spread is how long something takes: always lo, exponential or log-normal with mean lo, or
// any time from lo to hi.
type spread struct {
	exponential, lognormal bool
	lo, hi                 time.Duration
}

// workerKind is how workers ask.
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

// due says whether they claim due work, and don't ask for a permit for each job.
func (k workerKind) due() bool { return k == workPoll || k == workLongPoll }

// Workers describes a group of identical workers.
type Workers struct {
	Name string
	Pool string
	kind workerKind
	// Count 0 is a worker for each job, where they ask for permits.
	Count int64
	// MaxItems is how many jobs a polling worker has in hand at most.
	MaxItems int64
	Interval time.Duration
	Lanes    []string
	Streams  []string
	MaxWait  time.Duration
	// Drop gives up a job that is shed instead of asking again.
	Drop bool
	TTL  time.Duration
	// Start is when they begin.
	Start time.Duration
	// CrashRate is the fraction of jobs whose worker crashes. CrashAt is when all workers crash (0: never).
	CrashRate float64
	CrashAt   time.Duration
	// Tokens is how many bucket tokens a sidecar leases at a time. 0 disables leasing.
	Tokens int64
	// Restart is how long until somebody takes the place of one who vanished.
	Restart time.Duration
}
