package calls

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/admitd/admit/bench/system"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Jobs opens callers that schedule 20 jobs and then claim and release 10, so that a backlog grows.
func Jobs(at Target) system.Open {
	return func(context.Context, int) (system.Operation, error) {
		c, err := dial(at())
		return &jobs{clients: c, backlog: NewBacklog(at, Due, tenants)}, err
	}
}

type jobs struct {
	*clients
	backlog   *Backlog
	scheduled atomic.Int64
}

func (o *jobs) Do(ctx context.Context, caller int) (int, error) {
	const added, claimed = 20, 10
	end := o.scheduled.Add(added)
	if err := o.backlog.schedule(ctx, admitv1.NewDueWorkServiceClient(o.conns[0]), end-added, end); err != nil {
		return 0, err
	}
	resp, err := o.of(caller).NextDue(ctx, &admitv1.NextDueRequest{Pool: Due, MaxItems: claimed})
	if err != nil {
		return 0, err
	}
	var tokens []string
	for _, c := range resp.GetClaims() {
		tokens = append(tokens, c.GetPermit().GetToken())
	}
	if len(tokens) != claimed {
		return 0, fmt.Errorf("claimed %d jobs although %d were due", len(tokens), claimed)
	}
	return claimed, giveBack(ctx, o.of(caller), tokens)
}
