package middleware

import (
	"sync"
	"sync/atomic"
	"time"
)

const logInterval = 10 * time.Second

// Stats counts the requests that got no decision because admit was unavailable or too busy. The zero value is ready for
// [WithStats], and it is safe for concurrent use.
type Stats struct {
	failedOpen, failedClosed, openBreakers atomic.Int64
}

// FailedOpen returns how many requests were served without a decision.
func (s *Stats) FailedOpen() int64 { return s.failedOpen.Load() }

// FailedClosed returns how many requests were rejected for lack of a decision.
func (s *Stats) FailedClosed() int64 { return s.failedClosed.Load() }

// BreakerOpen reports whether requests pass or fail without a call to admit.
func (s *Stats) BreakerOpen() bool { return s.openBreakers.Load() > 0 }

// logLimiter limits the log to one line in logInterval.
type logLimiter struct {
	mu       sync.Mutex
	next     time.Time
	requests int
}

// due counts a request. If a line is due, it returns the number of requests since the last one.
func (o *logLimiter) due() (requests int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.requests++; time.Now().Before(o.next) {
		return 0
	}
	requests, o.requests, o.next = o.requests, 0, time.Now().Add(logInterval)
	return requests
}
