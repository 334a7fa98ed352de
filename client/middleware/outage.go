package middleware

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// failuresToOpen is how many requests in a row must get no decision.
	failuresToOpen = 3
	probeInterval  = 500 * time.Millisecond
	// probeTimeout applies if requests have no timeout.
	probeTimeout = 3 * time.Second
	logInterval  = 10 * time.Second
)

// Stats counts the requests that got no decision because admit was unavailable. The zero value is ready for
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

// breaker is a circuit breaker whose probes run in the background, so that no request waits for one.
type breaker struct {
	log      *slog.Logger
	stats    *Stats
	failures atomic.Int64 // in a row
	cause    atomic.Pointer[error]
}

// refusal returns the error that opened the breaker, or nil if it is closed.
func (b *breaker) refusal() error {
	if cause := b.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

func (b *breaker) succeeded() {
	if b.failures.Load() != 0 {
		b.failures.Store(0)
	}
}

// failed counts a failure. If that opens the breaker, it stays open until probe returns true.
func (b *breaker) failed(err error, probe func() bool) {
	if b.failures.Add(1) < failuresToOpen || !b.cause.CompareAndSwap(nil, &err) {
		return
	}
	b.stats.openBreakers.Add(1)
	opened := time.Now()
	go func() {
		for time.Sleep(probeInterval); !probe(); {
			time.Sleep(probeInterval)
		}
		b.log.Info("closed the circuit breaker", "open_for", time.Since(opened).Round(time.Millisecond))
		b.failures.Store(0)
		b.cause.Store(nil)
		b.stats.openBreakers.Add(-1)
	}()
}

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
