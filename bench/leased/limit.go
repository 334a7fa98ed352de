package leased

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/client"
)

// The pool "scarce" in admitd/policy.yaml.
const (
	scarce         = "scarce"
	scarceCapacity = 1000
	scarceRefill   = 2000
)

// takeScarce counts a denied call as no request.
func takeScarce(ctx context.Context, c *client.Client, _ string) (int, error) {
	err := c.Take(ctx, client.Work{Pool: scarce, Tenant: "shared"})
	if _, denied := errors.AsType[*client.ShedError](err); denied {
		return 0, nil
	}
	return 1, err
}

// exhaust has ten clients ask for more than a bucket has, and compares the grants with its limit.
func exhaust(ctx context.Context, p *run.Plan, a *admitd.Admit) (used result.Fact, within result.Check, err error) {
	used.What = "10 clients that exhaust one bucket: ratio of granted to allowed"
	within.What = "clients with leased tokens did not exceed the limit"
	start := time.Now() // tokens can be leased from here on
	op, err := sdk.Clients(a.Target, 10, takeScarce, client.WithShares())(ctx, callers)
	if err != nil {
		return used, within, err
	}
	o := load.Closed{Callers: callers, For: time.Duration(p.Rounds) * p.For}.Run(ctx, op)
	// The bucket was full, so the first call of each caller, which Clients makes, was granted.
	granted := float64(o.Requests + callers)
	allowed := scarceCapacity + scarceRefill*time.Since(start).Seconds()
	if granted > allowed {
		within.Wrong = fmt.Sprintf("%.0f granted, %.0f allowed", granted, allowed)
	}
	used.Rounds = []float64{granted / allowed}
	p.Say("leased: %.0f granted of %.0f allowed, %d denied", granted, allowed, o.Calls-o.Requests)
	return used, within, errors.Join(o.Failure, op.Close())
}
