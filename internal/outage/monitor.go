package outage

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// A tick counts for at most two intervals, so silence takes a dozen turns of the scheduler or more. That is
	// enough to connect and get a response, however long each turn is.
	ticksPerTimeout = 25
	shortestTick    = time.Millisecond
)

// Monitor notes the signs of life of a cluster, on a clock that runs only while the process can listen.
type Monitor struct {
	// heard is set by a sign of life and cleared by nowLocked, so that a response takes no lock.
	heard atomic.Bool

	// mu guards what follows and all watches.
	mu sync.Mutex
	// listened is the clock's reading at tickedAt, and lastLife its reading at the last sign of life.
	listened, lastLife time.Duration
	tickedAt           time.Time
	lives              uint64
	// interval is 0 while the clock stands still for lack of watches.
	interval time.Duration
	ticker   *time.Timer
	watches  int
}

// Note takes the outcome of a call that only a cluster with a leader can answer.
func (m *Monitor) Note(response any, err error) {
	if !m.heard.Load() && (err == nil && fromCluster(response) || Overloaded(err) || callersFault(err)) {
		m.heard.Store(true)
	}
}

// fromCluster is false for what a sidecar grants by itself, which it also does in an outage.
func fromCluster(response any) bool {
	r, ok := response.(*admitv1.AcquireResponse)
	return !ok || r.GetSource() != admitv1.DecisionSource_DECISION_SOURCE_SHARE && r.GetSource() != admitv1.DecisionSource_DECISION_SOURCE_FALLBACK
}

// callersFault is true for the errors of bad tenants and keys, and of a moved pool. In a flood of those, they may be all that arrives for a while.
func callersFault(err error) bool {
	reason := errinfo.Reason(err)
	return reason == errinfo.UnknownTenant || reason == errinfo.InvalidField || reason == errinfo.PoolMoved
}

// Overloaded reports whether err says that admit is up, but too busy for the call.
func Overloaded(err error) bool {
	return status.Code(err) == codes.ResourceExhausted && errinfo.Reason(err) == errinfo.Overloaded
}

// Lives returns a number that changes with each sign of life since the last call.
func (m *Monitor) Lives() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nowLocked()
	return m.lives
}

// nowLocked reads the clock, and dates a new sign of life.
func (m *Monitor) nowLocked() time.Duration {
	now := m.listened + min(time.Since(m.tickedAt), 2*m.interval)
	if m.heard.Swap(false) {
		m.lastLife = now
		m.lives++
	}
	return now
}

// addWatchLocked makes the clock run, and finely enough for a timeout.
func (m *Monitor) addWatchLocked(timeout time.Duration) {
	m.watches++
	interval := max(timeout/ticksPerTimeout, shortestTick)
	if m.interval != 0 && m.interval <= interval {
		return
	}
	m.listened, m.tickedAt, m.interval = m.nowLocked(), time.Now(), interval
	if m.ticker == nil {
		m.ticker = time.AfterFunc(interval, m.tick)
	} else {
		m.ticker.Reset(interval)
	}
}

func (m *Monitor) tick() {
	runtime.Gosched() // a timer jumps the run queue, in which the goroutines that read responses wait
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listened, m.tickedAt = m.nowLocked(), time.Now()
	if m.watches == 0 {
		m.interval = 0
	} else {
		m.ticker.Reset(m.interval)
	}
}
