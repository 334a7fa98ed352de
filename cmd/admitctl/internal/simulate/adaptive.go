package simulate

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission"
)

// limitFrom is the limit of an adaptive POOL bucket from a given instant on.
type limitFrom struct {
	at    admission.Instant
	limit int64
}

// followLimits records the adaptive limits that the last log entry changed.
func (l *ledger) followLimits(buckets []admission.BucketHealth) {
	for _, b := range buckets {
		if limit := b.Adaptive.Limit; limit > 0 {
			if past := l.limits[b.Bucket]; past == nil || past[len(past)-1].limit != limit {
				l.limits[b.Bucket] = append(past, limitFrom{l.run.now, limit})
			}
		}
	}
}

// limitsIn returns the values that the selected limit had in the period.
func (r *run) limitsIn(of selector) (values []int64) {
	for _, l := range r.ledgers {
		past := l.limits[of.bucket]
		for i, v := range past {
			if (of.pool == "" || of.pool == l.name) && v.at <= of.until && (i == len(past)-1 || past[i+1].at > of.from) {
				values = append(values, v.limit)
			}
		}
	}
	return values
}

func limitExtreme(pick func([]int64) int64) *check {
	return &check{unit: unitCount, fields: []string{"pool", "bucket", "from", "until"}, measure: func(r *run, of selector) float64 {
		if values := r.limitsIn(of); values != nil {
			return float64(pick(values))
		}
		return math.NaN()
	}}
}

// LimitReport has the last and the highest value of an adaptive limit.
type LimitReport struct {
	Last    int64 `json:"last" yaml:"last"`
	Highest int64 `json:"highest" yaml:"highest"`
}

func (r *run) limitReport(pool, bucket string) *LimitReport {
	values := r.limitsIn(selector{pool: pool, bucket: bucket, period: period{until: r.now}})
	if values == nil {
		return nil
	}
	return &LimitReport{values[len(values)-1], slices.Max(values)}
}
