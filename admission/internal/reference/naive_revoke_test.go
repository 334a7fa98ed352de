package reference

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// limitHold ends a new permit at the shortest of some values of max_hold and its pool's.
func (n *naive) limitHold(p *naivePermit, holds ...time.Duration) {
	if holds = deleteIf(append(holds, p.pool.policy.MaxHold), func(d time.Duration) bool { return d == 0 }); len(holds) > 0 {
		p.lastInstant = n.leaseNow().Add(slices.Min(holds))
		p.expires = min(p.expires, p.lastInstant)
	}
}

func (p *naivePermit) atMaxHold() bool { return p.expires >= orElse(p.lastInstant, never) }

// loss is why a permit that has run out, or was revoked, is lost.
func (p *naivePermit) loss() (admission.LossReason, string) {
	switch {
	case p.revoked:
		return admission.LossRevoked, "admit.revoked"
	case p.atMaxHold():
		return admission.LossMaxHold, "admit.max_hold"
	}
	return 0, ""
}

// revoke ends permits as if they had run out now.
func (n *naive) revoke(op *admission.Revoke) *admission.RevokeResult {
	pool := n.pool(op.Pool)
	if pool == nil {
		return &admission.RevokeResult{Err: noPool(op.Pool)}
	}
	named := func(p *naivePermit) bool {
		return p.fence == op.Fence || op.Fence == 0 && op.WorkerID != "" && p.worker == op.WorkerID
	}
	ending := deleteIf(n.permits, func(p *naivePermit) bool {
		together := func(o *naivePermit) bool { return o.orWhole() == p.orWhole() && named(o) }
		return p.pool != pool || p.asked > 0 || !slices.ContainsFunc(n.permits, together)
	})
	for _, p := range ending {
		p.revoked, p.expires = true, min(p.expires, n.leaseNow())
	}
	n.lose(ending)
	return &admission.RevokeResult{Revoked: len(deleteIf(ending, func(p *naivePermit) bool { return p.batch }))}
}
