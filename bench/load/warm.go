package load

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/admitd/admit/bench/system"
)

// Warmed opens an operation and runs it at full load for a time that is not measured.
// Token leases start small and grow with demand, which would otherwise fill a short round.
func Warmed(open system.Open, d time.Duration) system.Open {
	return func(ctx context.Context, callers int) (system.Operation, error) {
		op, err := open(ctx, callers)
		if err != nil {
			return nil, err
		}
		if o := (Closed{Callers: callers, For: d}).Run(ctx, op); o.Failure != nil {
			return nil, errors.Join(fmt.Errorf("warm up: %w", o.Failure), op.Close())
		}
		return op, nil
	}
}
