package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
)

// stateCollector exports the state of the pools at the time of each scrape. It
// caches nothing, so a deleted pool's series disappear with it.
type stateCollector struct {
	replica Replica

	revision, permits, depth, oldest, lanePaused *prometheus.Desc
	waiting, yielding, entitled, borrowed        *prometheus.Desc
	reclaim, reclaimAge                          *prometheus.Desc
	level, capacity, bucketPaused, bucketHeld    *prometheus.Desc
	tenants, entries, dead, swept, held          *prometheus.Desc
	limitUsed, limitCapacity, expired, debt      *prometheus.Desc
	lent                                         *prometheus.Desc
	stoppingDead                                 *prometheus.Desc
	rank, requestIDWindow                        *prometheus.Desc
}

func newStateCollector(replica Replica) *stateCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("admit_"+name, help, labels, nil)
	}
	return &stateCollector{
		replica:  replica,
		revision: desc("policy_revision", "Current policy revision; 0 if no policy has been applied."),
		permits:  desc("permits_active", "Live permits.", "pool", "lane"),
		depth: desc("lane_depth", "Unclaimed due jobs, queued requests and reported demand that only the pool's own limits hold back.",
			"pool", "lane"),
		oldest: desc("lane_oldest_due_seconds", "Wait time of the oldest item in admit_lane_depth; 0 if there is none.",
			"pool", "lane"),
		rank:     desc("lane_rank", "Priority rank of the lane; 0 is the highest.", "pool", "lane"),
		expired:  desc("permits_expired_total", "Permits that expired without being released.", "pool"),
		entitled: desc("permits_entitled", "Live permits within their tenant's preferred_active.", "pool", "lane"),
		borrowed: desc("permits_borrowed", "Live permits beyond their tenant's preferred_active.", "pool", "lane"),
		reclaim:  desc("reclaim_wait", "Tenants below their entitlement that are waiting for a free slot, or for a worker while borrowers run.", "pool", "lane"),
		reclaimAge: desc("reclaim_wait_oldest_seconds", "Longest wait among the tenants in admit_reclaim_wait; 0 if there are none.",
			"pool", "lane"),
		debt: desc("cap_debt", "Live permits above the pool's cap, or the total above its tenants' caps.",
			"pool", "cap"),
		waiting:         desc("waiting", "Queued requests.", "pool", "lane"),
		yielding:        desc("lane_yielding", "1 while the lane yields to higher-priority lanes.", "pool", "lane"),
		lanePaused:      desc("lane_paused", "1 while an operator has paused the lane.", "pool", "lane"),
		level:           desc("bucket_level", "Tokens in a bucket of scope POOL, below 0 while it is in debt.", "pool", "bucket"),
		lent:            desc("bucket_lent", "Tokens leased from a bucket of scope POOL.", "pool", "bucket"),
		capacity:        desc("bucket_capacity", "Token capacity of a bucket of scope POOL.", "pool", "bucket"),
		bucketHeld:      desc("bucket_held", "Tokens that live permits hold of a concurrent bucket of scope POOL.", "pool", "bucket"),
		bucketPaused:    desc("bucket_paused", "1 while an operator or provider throttling has paused the bucket.", "pool", "bucket"),
		tenants:         desc("tenants_active", "Tenants that the pool currently tracks.", "pool"),
		entries:         desc("entries", "Scheduled jobs, excluding dead letters.", "pool"),
		dead:            desc("entries_dead", "Dead jobs.", "pool"),
		swept:           desc("entries_swept_total", "Dead jobs dropped by the age or count limit.", "pool"),
		limitUsed:       desc("limit_used", "Usage of a pool limit; for a per-tenant limit, the highest usage of any tenant.", "pool", "limit"),
		limitCapacity:   desc("limit_capacity", "Capacity of a pool limit.", "pool", "limit"),
		requestIDWindow: desc("request_id_window_seconds", "Age below which no request ID has been evicted; 600 unless limits.request_ids is reached.", "pool"),
		stoppingDead:    desc("entries_dead_stopping", "Dead jobs that keep their place among ordered jobs, which stop there.", "pool"),
		held:            desc("held", "Pairs of tenant and lane that are held, by reason.", "pool", "reason"),
	}
}

// Describe implements prometheus.Collector.
func (c *stateCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.revision, c.permits, c.depth, c.oldest, c.waiting, c.yielding, c.lanePaused, c.level, c.lent, c.capacity, c.bucketPaused, c.bucketHeld,
		c.tenants, c.entries, c.dead, c.swept, c.held, c.limitUsed, c.limitCapacity,
		c.expired, c.entitled, c.borrowed, c.reclaim, c.reclaimAge, c.debt, c.rank, c.requestIDWindow, c.stoppingDead,
		adaptiveLimit, adaptiveChange, adaptiveChangeAge,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *stateCollector) Collect(ch chan<- prometheus.Metric) {
	var pools []admission.PoolHealth
	var revision int64
	limits, windows := map[string][]admission.LimitUse{}, map[string]time.Duration{}
	c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, w admission.Wall) {
		_, revision, _ = st.Policy()
		pools = st.Health(at, w, "")
		for _, p := range pools {
			limits[p.Pool], windows[p.Pool] = st.Limits(at, p.Pool), st.RequestIDWindow(at, p.Pool)
		}
	})
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(c.revision, float64(revision))
	for _, p := range pools {
		c.collectPool(gauge, p)
		gauge(c.requestIDWindow, windows[p.Pool].Seconds(), p.Pool)
		ch <- prometheus.MustNewConstMetric(c.swept, prometheus.CounterValue, float64(p.Swept), p.Pool)
		ch <- prometheus.MustNewConstMetric(c.expired, prometheus.CounterValue, float64(p.Expired), p.Pool)
		for _, l := range limits[p.Pool] {
			gauge(c.limitUsed, float64(l.Used), p.Pool, l.Limit)
			gauge(c.limitCapacity, float64(l.Capacity), p.Pool, l.Limit)
		}
	}
}

func (c *stateCollector) collectPool(gauge func(*prometheus.Desc, float64, ...string), p admission.PoolHealth) {
	for rank, l := range p.Lanes {
		gauge(c.rank, float64(rank), p.Pool, l.Lane)
		gauge(c.permits, float64(l.Active), p.Pool, l.Lane)
		gauge(c.entitled, float64(l.Entitled), p.Pool, l.Lane)
		gauge(c.borrowed, float64(l.Borrowed), p.Pool, l.Lane)
		gauge(c.reclaim, float64(l.ReclaimWait), p.Pool, l.Lane)
		gauge(c.reclaimAge, l.ReclaimAge.Seconds(), p.Pool, l.Lane)
		gauge(c.depth, float64(l.Depth), p.Pool, l.Lane)
		gauge(c.oldest, l.OldestAge.Seconds(), p.Pool, l.Lane)
		gauge(c.waiting, float64(l.Waiting), p.Pool, l.Lane)
		gauge(c.yielding, asFloat(l.Yielding), p.Pool, l.Lane)
		gauge(c.lanePaused, asFloat(l.Paused), p.Pool, l.Lane)
	}
	for _, b := range p.Buckets {
		gauge(c.level, float64(b.Level), p.Pool, b.Bucket)
		gauge(c.lent, float64(b.Lent), p.Pool, b.Bucket)
		gauge(c.capacity, float64(b.Capacity), p.Pool, b.Bucket)
		gauge(c.bucketPaused, asFloat(b.Paused), p.Pool, b.Bucket)
		if b.Concurrent {
			gauge(c.bucketHeld, float64(b.Capacity-b.Level), p.Pool, b.Bucket)
			collectAdaptive(gauge, p.Pool, b.Bucket, b.Adaptive)
		}
	}
	gauge(c.debt, float64(p.Debt), p.Pool, "pool")
	gauge(c.debt, float64(p.TenantDebt), p.Pool, "tenant")
	gauge(c.tenants, float64(p.Tenants), p.Pool)
	gauge(c.entries, float64(p.Jobs), p.Pool)
	gauge(c.dead, float64(p.Dead), p.Pool)
	gauge(c.stoppingDead, float64(p.StoppingDead), p.Pool)
	for _, h := range p.Held {
		gauge(c.held, float64(h.Tenants), p.Pool, h.Reason.String())
	}
}

func asFloat(on bool) float64 {
	if on {
		return 1
	}
	return 0
}
