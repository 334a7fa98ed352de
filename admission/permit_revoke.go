package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file ends permits that their holders may still be renewing: at their max_hold, or for an operator.

// LossReason is why a permit expired although it may have been renewed. It is 0 for other permits.
type LossReason uint8

// The reasons.
const (
	LossMaxHold LossReason = iota + 1
	LossRevoked
)

// The failure codes of attempts that ended for a LossReason. No Release may use their prefix.
const (
	ReservedFailurePrefix = "admit."
	FailureMaxHold        = ReservedFailurePrefix + "max_hold"
	FailureRevoked        = ReservedFailurePrefix + "revoked"
)

func (r LossReason) failureCode() string {
	return [...]string{LossMaxHold: FailureMaxHold, LossRevoked: FailureRevoked}[r]
}

// shorterHold returns the stricter of two values of max_hold, of which 0 is none.
func shorterHold(a, b time.Duration) time.Duration {
	if a <= 0 || b > 0 && b < a {
		return b
	}
	return a
}

// limitHold gives a new permit the shorter of a max_hold and its pool's.
func (pt *permitTable) limitHold(p *permitRow, most time.Duration) {
	if most = shorterHold(most, p.flow.tenant.pool.maxHold); most > 0 {
		p.holdUntil = pt.lease().Add(most)
		p.expires = p.within(p.expires)
	}
}

// within cuts an expiry to the permit's max_hold.
func (p *permitRow) within(expires Instant) Instant {
	if p.holdUntil == 0 {
		return expires
	}
	return min(expires, p.holdUntil)
}

// atMaxHold reports whether only Renew.UntilReleased can extend the permit.
func (p *permitRow) atMaxHold() bool { return p.holdUntil != 0 && p.expires >= p.holdUntil }

// lossAtExpiry returns the reason with which the permit expires unless it is revoked.
func (p *permitRow) lossAtExpiry() LossReason {
	if p.atMaxHold() {
		return LossMaxHold
	}
	return 0
}

// lossOf returns why a permit that has ended recently was lost.
func (pt *permitTable) lossOf(t Token) LossReason {
	if e := pt.endedPermit(t); e != nil {
		return e.loss
	}
	return 0
}

// Revoke makes live permits expire now, except token shares. It needs Level3, and its result is a *RevokeResult.
type Revoke struct {
	Pool string
	// Fence selects one permit, or the batch of one claim. If it is 0, WorkerID selects that worker's permits.
	Fence    int64
	WorkerID string
}

func (*Revoke) isOp() {}

func (*Revoke) requiredLevel() (FeatureLevel, string) { return Level3, "RevokePermits" }

// RevokeResult is the result of Revoke.
type RevokeResult struct {
	// Revoked counts the permits, and each claim of a batch. More means that MaxExpiries left some of the worker's.
	Revoked int
	More    bool
	Err     *Error
}

// revoke scans the pool's permits, since an index by worker would slow down every grant.
func (s *State) revoke(op *Revoke) *RevokeResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &RevokeResult{Err: s.moves.notServed(op.Pool)}
	}
	fence := s.permits.wholeFence(op.Fence)
	var found []*permitRow
	collection.Scan(s.permits.live, func(i permitItem) bool {
		permit := i.row
		selected := permit.fence == fence || fence == 0 && op.WorkerID != "" && permit.worker == op.WorkerID
		if selected && permit.flow.tenant.pool == p && permit.shareAsked == 0 {
			found = append(found, permit)
		}
		return len(found) <= MaxExpiries
	})
	res := &RevokeResult{}
	for _, permit := range found {
		if res.More = res.Revoked >= MaxExpiries; res.More {
			break
		}
		res.Revoked += s.expirePermit(permit, LossRevoked)
	}
	return res
}

// wholeFence returns the fence of the batch permit that has a part with this fence, or else the fence itself.
func (pt *permitTable) wholeFence(fence int64) (whole int64) {
	whole = fence
	collection.Scan(pt.parts, func(i partItem) bool {
		if i.row.fence == fence {
			whole = pt.get(i.row.permit).fence
		}
		return whole == fence
	})
	return whole
}
