package adaptive

import (
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

// Breaker pauses a key whose calls fail although its concurrency cannot be lowered any further. One job that fails
// again and again may be a bad job, so a pause takes failures of two different jobs, unless the job is the first of an order:
// no job behind it can test the key. The zero value is a healthy key.
type Breaker struct {
	// Strikes counts the signals (throttled or overloaded calls) at the lowest concurrency since the last call that
	// completed. retryStrikes can cap it.
	Strikes int64
	// Job is the job that caused the last strike. Calls whose Call.Fence is at most Fence were already in flight
	// then, so their signals are ignored.
	Job, Fence int64
	// Cause is the signal that last paused the key, or 0 if the key is not considered dead.
	Cause Cause
	// RetryAt is the latest time at which a job that failed during these strikes is retried. The key is remembered until then.
	RetryAt logtime.Instant
}

// retryStrikes caps the strikes, and so the pause, that repeated failures of one job can cause. It also caps those of
// retried jobs while an untried job is waiting. Otherwise a few bad jobs would keep a healthy key paused.
const retryStrikes = 4

// Open reports whether the key is considered dead. Between its pauses, such a key runs one call at a time as a probe.
func (k Breaker) Open() bool { return k.Cause != 0 }

// After returns the breaker after a call has ended, and for how long to pause the key.
func (k Breaker) After(c Call, b Bounds) (next Breaker, pause time.Duration) {
	earlier := c.Fence <= k.Fence
	switch {
	case c.Done && !(earlier && k.Open()):
		return Breaker{}, 0
	case c.Result == 0 || c.NarrowerKey || earlier || c.Used > max(b.Min, c.Charge):
		return k, 0
	}
	strikes := k.Strikes + 1
	if c.AheadOfUntried || c.Job == k.Job {
		strikes = min(strikes, retryStrikes)
	}
	next = Breaker{Strikes: max(k.Strikes, strikes), Job: c.Job, Fence: c.NewestFence, Cause: k.Cause, RetryAt: k.RetryAt}
	if k.Strikes > 0 && c.Job != k.Job {
		next.Cause, pause = c.Result, Backoff(c.Held, strikes+1)
	} else if k.Strikes > 0 && c.Ordered && c.Result == Overloaded {
		next.Cause, pause = c.Result, time.Second // the job has its own retry delay, and a longer pause would add to it
	}
	return next, pause
}

// maxDoublings is enough doublings for a backoff of one second to exceed the largest max_pause.
const maxDoublings = 17

// Backoff returns how long to pause a key or delay a job: the duration of the failed call, clamped to between a
// second and an hour, and doubled n times (at most maxDoublings). So a backend that hangs is probed less often than
// one that refuses quickly.
func Backoff(held time.Duration, n int64) time.Duration {
	return min(max(held, time.Second), time.Hour) << min(n, maxDoublings)
}
