package limit

import (
	"time"

	"github.com/admitd/admit/admission/internal/policy"
)

// IsRate reports whether the bucket refills, or has a window of less than an hour.
func (b *Bucket) IsRate() bool { return b.spec.isRate() }

func (s *spec) isRate() bool {
	return s.refill > 0 || s.sliding && s.period < time.Hour || s.calendar != nil && s.calendar.Calendar.Window == policy.WindowMinute
}

// Scaled returns what n tokens of a usage count as in the bucket; see Usage.RatePercent.
func (b *Bucket) Scaled(n int64, u *Usage) int64 { return b.spec.scaled(n, u) }

func (s *spec) scaled(n int64, u *Usage) int64 {
	if u.RatePercent == 0 || s.scope != policy.ScopePool || !s.isRate() {
		return n
	}
	percent := int64(u.RatePercent)
	return min(n/100*percent+(n%100*percent+50)/100, policy.MaxTokens)
}
