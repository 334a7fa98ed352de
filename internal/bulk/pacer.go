package bulk

import (
	"context"
	"time"
)

// Work is followed by a rest of restFactor times its length, but of longestRest at most.
const (
	restFactor  = 3
	longestRest = 50 * time.Millisecond
)

// Pacer is for large work that can't be split and holds everybody up. It has one piece done at
// a time with rests between, so that no caller waits for two of them.
type Pacer struct {
	// next holds when the next piece may begin, while none is under way.
	next chan time.Time
}

// NewPacer returns one that is rested.
func NewPacer() Pacer {
	p := Pacer{make(chan time.Time, 1)}
	p.next <- time.Time{}
	return p
}

// Begin waits until work on so many items may begin, or returns the error of ctx. Small work
// does not wait. The caller calls end.
func (p Pacer) Begin(ctx context.Context, items int) (end func(), err error) {
	if items < manyItems {
		return func() {}, nil
	}
	select {
	case at := <-p.next:
		time.Sleep(time.Until(at))
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	began := time.Now()
	return func() { p.next <- time.Now().Add(min(restFactor*time.Since(began), longestRest)) }, nil
}
