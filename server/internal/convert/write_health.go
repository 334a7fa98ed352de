package convert

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Health is the data of a QueueHealth response.
type Health struct {
	At       admission.Instant
	Index    uint64
	Age      Age
	Revision int64
	Pools    []admission.PoolHealth
	Moves    []admission.PoolMove
	// Limits, Jobs, Failures and Stopping are keyed by pool name.
	Limits   map[string][]admission.LimitUse
	Jobs     map[string][]admission.LaneJobs
	Failures map[string][]admission.LaneFailures
	Stopping map[string][]admission.StoppingPermit
}

// NewHealth returns an empty Health.
func NewHealth() Health {
	return Health{
		Limits: map[string][]admission.LimitUse{}, Jobs: map[string][]admission.LaneJobs{},
		Failures: map[string][]admission.LaneFailures{}, Stopping: map[string][]admission.StoppingPermit{},
	}
}

func WriteQueueHealth(p Health) *admitv1.QueueHealthResponse {
	out := &admitv1.QueueHealthResponse{
		ClusterTime:    durationpb.New(time.Duration(p.At)),
		LogIndex:       p.Index,
		PolicyRevision: p.Revision,
		Age:            p.Age,
	}
	for _, m := range p.Moves {
		out.Moves = append(out.Moves, WriteMove(m))
	}
	for _, h := range p.Pools {
		pool := writePoolHealth(h, p.Limits[h.Pool])
		pool.Stopping = WriteStopping(p.Stopping[h.Pool])
		for _, l := range pool.Lanes {
			for _, jobs := range p.Jobs[h.Pool] {
				if jobs.Lane == l.Lane {
					l.RunningJobs, l.StartableJobs = jobs.Running, jobs.Startable
				}
			}
			for _, failures := range p.Failures[h.Pool] {
				if failures.Lane == l.Lane {
					l.Failed, l.FailureCode = failures.Jobs, failures.Code
				}
			}
		}
		out.Pools = append(out.Pools, pool)
	}
	return out
}

func writePoolHealth(h admission.PoolHealth, limits []admission.LimitUse) *admitv1.PoolHealth {
	out := &admitv1.PoolHealth{
		Pool:     h.Pool,
		Active:   h.Active,
		Tenants:  h.Tenants,
		Entries:  h.Jobs,
		Dead:     h.Dead,
		Skipped:  h.Skipped,
		Swept:    h.Swept,
		Waiting:  h.Waiting,
		Expired:  h.Expired,
		Debt:     h.Debt,
		Held:     writeTotals(h.Held),
		Draining: h.Draining,

		TenantDebt:   h.TenantDebt,
		StoppingDead: h.StoppingDead, SealedAt: optionalWall(h.SealedAt),
	}
	if h.MaxActive > 0 {
		out.MaxActive = &h.MaxActive
	}
	for _, l := range h.Lanes {
		out.Lanes = append(out.Lanes, &admitv1.LaneHealth{
			Lane: l.Lane, Depth: l.Depth, OldestAge: OldestAge(l.LaneState), Active: l.Active, Paused: l.Paused,
			Yielding: l.Yielding, Waiting: l.Waiting, Borrowed: l.Borrowed, ReclaimWait: l.ReclaimWait,
			ReclaimAge: ageOfAny(l.ReclaimWait, l.ReclaimAge), Draining: l.Draining,
			Retrying: l.Retrying, RetryingAge: ageOfAny(l.Retrying, l.RetryingAge),
		})
	}
	for _, b := range h.Buckets {
		out.Buckets = append(out.Buckets, writeBucketHealth(b))
	}
	for _, l := range limits {
		out.Limits = append(out.Limits, &admitv1.LimitHealth{Limit: l.Limit, Used: l.Used, Capacity: l.Capacity})
	}
	return out
}

// ageOfAny returns the age of the oldest of some items, or nil if there are none.
func ageOfAny(items int64, oldest time.Duration) *durationpb.Duration {
	if items == 0 {
		return nil
	}
	return durationpb.New(oldest)
}

func writeBucketHealth(b admission.BucketHealth) *admitv1.BucketHealth {
	return &admitv1.BucketHealth{
		Bucket: b.Bucket, Level: b.Level, Capacity: b.Capacity, Lent: b.Lent, Money: b.Money, Paused: b.Paused, PausedFor: Given(b.PausedFor),
		Blocked: b.Blocked, Concurrent: b.Concurrent, Adaptive: writeAdaptive(b.Adaptive),
	}
}

// Age is how far out of date the result of a stale read may be. It is nil if the read was not stale, or if the age
// is unknown.
type Age = *durationpb.Duration
