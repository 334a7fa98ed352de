package clock

import "time"

// systemClock is the machine's clock.
type systemClock struct{ start time.Time }

func (c systemClock) Now() Reading {
	now := time.Now()
	return Reading{Wall: now.Round(0), Mono: now.Sub(c.start)}
}

func (c systemClock) NewTimer(from Reading, d time.Duration) Timer {
	return systemTimer{c, time.NewTimer(c.left(from, d))}
}

// left returns how much remains of d, counted from a reading.
func (c systemClock) left(from Reading, d time.Duration) time.Duration {
	return d - (time.Since(c.start) - from.Mono)
}

type systemTimer struct {
	clock systemClock
	timer *time.Timer
}

func (t systemTimer) C() <-chan time.Time                 { return t.timer.C }
func (t systemTimer) Reset(from Reading, d time.Duration) { t.timer.Reset(t.clock.left(from, d)) }
func (t systemTimer) Stop()                               { t.timer.Stop() }
