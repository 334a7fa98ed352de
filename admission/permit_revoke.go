package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file ends permits that their holders may still be renewing: at their max_hold, or for an operator.

// LossReason is why a permit was ended even though its holder may have been renewing it. It is 0 for an ordinary expiry
// or release.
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

// shorterHold returns the shorter of two max_hold values. 0 means no limit.
func shorterHold(a, b time.Duration) time.Duration {
	if a <= 0 || (b > 0 && b < a) {
		return b
	}
	return a
}

// limitHold sets a new permit's max_hold to the shorter of the requested one and the pool's.
func (pt *permitTable) limitHold(p *permitRow, most time.Duration) {
	most = shorterHold(most, p.flow.tenant.pool.maxHold)
	if most > 0 {
		p.holdUntil = pt.lease().Add(most)
		p.expires = p.capToMaxHold(p.expires)
	}
}

// capToMaxHold returns expires, capped at the end of the permit's max_hold.
func (p *permitRow) capToMaxHold(expires Instant) Instant {
	if p.holdUntil == 0 {
		return expires
	}
	return min(expires, p.holdUntil)
}

// atMaxHold reports whether the permit's expiry has reached the end of its max_hold. Only Renew.UntilReleased can
// extend it further.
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

// Revoke makes live permits expire now, except token leases. Its result is a *RevokeResult.
type Revoke struct {
	Pool string
	// Fence selects one permit. The fence of a claim in a batch selects the whole batch. If Fence is 0, WorkerID
	// selects all of that worker's permits.
	Fence    int64
	WorkerID string
}

func (*Revoke) isOp() {}

// RevokeResult is the result of Revoke.
type RevokeResult struct {
	// Revoked counts the revoked permits, with each claim of a batch as one. More means that the call stopped at
	// MaxExpiries, and the worker has permits left.
	Revoked int
	More    bool
	Err     *Error
}

// revoke expires the selected permits. It scans all live permits, because an index by worker would slow down every
// grant.
func (s *State) revoke(op *Revoke) *RevokeResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &RevokeResult{Err: s.moves.notServed(op.Pool)}
	}
	fence := s.permits.wholeFence(op.Fence)
	var found []*permitRow
	collection.Scan(s.permits.live, func(i permitItem) bool {
		permit := i.row
		selected := permit.fence == fence || (fence == 0 && op.WorkerID != "" && permit.worker == op.WorkerID)
		if selected && permit.flow.tenant.pool == p && permit.shareAsked == 0 {
			found = append(found, permit)
		}
		return len(found) <= MaxExpiries
	})
	res := &RevokeResult{}
	for _, permit := range found {
		res.More = res.Revoked >= MaxExpiries
		if res.More {
			break
		}
		res.Revoked += s.expirePermit(permit, LossRevoked)
	}
	return res
}

// FenceOwner returns the tenant of the pool's live permit that a Revoke of this fence would end, or "".
func (s *State) FenceOwner(pool string, fence int64) (tenant string) {
	fence = s.permits.wholeFence(fence)
	collection.Scan(s.permits.live, func(i permitItem) bool {
		if t := i.row.flow.tenant; i.row.fence == fence && t.pool.name == pool {
			tenant = t.id
		}
		return i.row.fence != fence
	})
	return tenant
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
