package load

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/bench/system"
)

// Count is a fixed number of calls. Each caller waits for a response before it calls again.
type Count struct {
	Calls int
	// Callers share the calls. 0 means 1.
	Callers int
}

// Run asks until all are made.
func (l Count) Run(ctx context.Context, op system.Operation) Outcome {
	var started atomic.Int64
	return crowd(max(l.Callers, 1), func(caller int, o *Outcome) {
		for started.Add(1) <= int64(l.Calls) {
			if ctx.Err() != nil || !o.call(ctx, op, caller, time.Now()) {
				return
			}
		}
	})
}
