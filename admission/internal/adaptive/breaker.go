package adaptive

import "time"

// Breaker pauses a key whose calls fail although its concurrency cannot be lowered any further. One job that fails
// again and again may be a bad job, so it takes two different ones. The zero value is a healthy key.
type Breaker struct {
	// Strikes counts such signals since the last call that got done.
	Strikes int64
	// Job is the job of the last strike. Calls up to Fence were in flight then, and say nothing new.
	Job, Fence int64
	// Cause is the signal that last paused the key, or 0 if the key is not considered dead.
	Cause Cause
}

// retryStrikes bounds what one job can do to the pause, and what retries can while a better probe waits. Otherwise a few bad jobs
// would keep a healthy key paused.
const retryStrikes = 4

// Open reports whether the key is considered dead. Between its pauses, one probe runs at a time.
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
	next = Breaker{Strikes: max(k.Strikes, strikes), Job: c.Job, Fence: c.NewestFence, Cause: k.Cause}
	if k.Strikes > 0 && c.Job != k.Job {
		next.Cause, pause = c.Result, Backoff(c.Held, strikes+1)
	}
	return next, pause
}

// maxDoublings takes a second past the largest max_pause.
const maxDoublings = 17

// Backoff doubles the length of a failed call n times, so that a call that hangs is tried less often than a refused one.
func Backoff(held time.Duration, n int64) time.Duration {
	return min(max(held, time.Second), time.Hour) << min(n, maxDoublings)
}
