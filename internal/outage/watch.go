package outage

import (
	"context"
	"errors"
	"time"
)

// ErrSilent is the cause of a [Watch] that has ended for silence.
var ErrSilent = errors.New("admit is silent")

// Watch is the context of one request. It ends once admit has been silent for a timeout. To the calls under it that
// looks like a deadline, so that they leave the node as they would then.
type Watch struct {
	context.Context // the parent
	ended           context.Context
	end             context.CancelCauseFunc
	monitor         *Monitor
	timeout         time.Duration

	timer *time.Timer
	// since is when silence began to count, if counting is set.
	since    time.Duration
	counting bool
	// queuedUntil is the end of the current attempt's wait, or zero.
	queuedUntil time.Time
	// idle means that the timer is to be ignored.
	idle bool
}

// Watch returns a watch for a request that may be queued until waitsUntil. The caller must call Stop.
func (m *Monitor) Watch(parent context.Context, timeout time.Duration, waitsUntil time.Time) *Watch {
	w := &Watch{Context: parent, monitor: m, timeout: timeout}
	w.ended, w.end = context.WithCancelCause(parent)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addWatchLocked(timeout)
	w.timer = time.AfterFunc(timeout, w.check)
	w.sentLocked(waitsUntil)
	return w
}

// Sent notes an attempt. While it may be queued, silence is expected.
func (w *Watch) Sent(waitsUntil time.Time) {
	w.monitor.mu.Lock()
	defer w.monitor.mu.Unlock()
	w.sentLocked(waitsUntil)
}

func (w *Watch) sentLocked(waitsUntil time.Time) {
	if wait := time.Until(waitsUntil); wait > 0 {
		w.queuedUntil, w.idle = waitsUntil, false
		w.timer.Reset(wait)
	} else if !w.counting || !w.queuedUntil.IsZero() {
		w.restartLocked()
	}
}

// Failed notes an attempt's error. Silence counts from the first one, even before the end of the wait; ago is for how
// long other calls had been failing while the request was held back. After OVERLOADED it counts from the next attempt.
func (w *Watch) Failed(err error, ago time.Duration) {
	overloaded := Overloaded(err)
	w.monitor.mu.Lock()
	defer w.monitor.mu.Unlock()
	w.queuedUntil, w.idle = time.Time{}, overloaded
	if overloaded {
		w.counting = false
		return
	}
	if !w.counting {
		w.since, w.counting = w.monitor.nowLocked()-ago, true
	}
	w.judgeLocked()
}

func (w *Watch) restartLocked() {
	w.since, w.counting, w.queuedUntil, w.idle = w.monitor.nowLocked(), true, time.Time{}, false
	w.timer.Reset(w.timeout)
}

func (w *Watch) check() {
	w.monitor.mu.Lock()
	defer w.monitor.mu.Unlock()
	switch {
	case w.idle:
	case !w.queuedUntil.IsZero():
		w.sentLocked(w.queuedUntil)
	default:
		w.judgeLocked()
	}
}

// judgeLocked ends the watch, or looks again when that can next be due.
func (w *Watch) judgeLocked() {
	now := w.monitor.nowLocked()
	if left := w.timeout - (now - max(w.since, w.monitor.lastLife)); left > 0 {
		w.timer.Reset(max(left, min(w.monitor.interval, w.timeout/ticksPerTimeout)))
	} else {
		w.end(ErrSilent)
	}
}

// Silent reports whether the watch has ended for silence.
func (w *Watch) Silent() bool {
	return errors.Is(context.Cause(w.ended), ErrSilent) && w.Context.Err() == nil
}

// AwaitVerdict is for a request whose retries have run out. It returns when the watch ends or there is a sign of life.
func (w *Watch) AwaitVerdict() {
	for lives := w.monitor.Lives(); w.ended.Err() == nil && w.monitor.Lives() == lives; {
		select {
		case <-w.ended.Done():
		case <-time.After(max(w.timeout/ticksPerTimeout, shortestTick)):
		}
	}
}

// Stop frees the watch. Call it once.
func (w *Watch) Stop() {
	w.end(nil)
	w.monitor.mu.Lock()
	defer w.monitor.mu.Unlock()
	w.idle = true
	w.timer.Stop()
	w.monitor.watches--
}

// Done implements [context.Context].
func (w *Watch) Done() <-chan struct{} { return w.ended.Done() }

// Err implements [context.Context].
func (w *Watch) Err() error {
	err := w.ended.Err()
	if err != nil && w.Silent() {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc lets package context derive from the watch without a goroutine.
func (w *Watch) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(w.ended, f) }
