package limit

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// Holding is what one permit holds of a concurrent bucket.
type Holding struct {
	Fence, Tokens    int64
	Granted, Expires logtime.Instant
	// Turn is the permit's priority, where lower is served first: by lane, and within a lane, tenants below their
	// preferred_active before those that borrow.
	Turn int
}

// holderIndex has the permits that hold tokens of one concurrent bucket of the policy. It is not stored: the
// caller adds the live permits after Configure or Restore.
type holderIndex struct {
	byOwner collection.Map[owner, *holder]
	// byTurn has the tokens held of a POOL bucket, indexed by Holding.Turn. byValue has the same for each value of an
	// all_tenants bucket.
	byTurn  []int64
	byValue collection.Map[owner, []int64]
	// spare is the node that was removed last. A release is usually followed by a grant, which reuses it.
	spare *holder
}

// owner selects the bucket of one tenant or key. It is zero for a POOL bucket.
type owner struct {
	account uint64
	key     string
}

func (b *Bucket) owner() owner { return owner{b.account, b.key.name} }

// SetHolder records what a permit holds, in place of what it held before.
func (b *Bucket) SetHolder(h Holding) {
	x := b.spec.holders
	node := x.spare
	x.spare = nil
	if node == nil {
		node = &holder{}
	}
	*node = holder{Holding: h}
	b.countTurn(b.holders().find(h.Fence), -1)
	b.countTurn(node, 1)
	x.byOwner.Set(b.owner(), b.holders().insertNode(node))
}

// ReduceHolder records that a permit holds n fewer tokens.
func (b *Bucket) ReduceHolder(fence, n int64) {
	h := b.holders().find(fence).Holding
	h.Tokens -= n
	b.SetHolder(h)
}

// RemoveHolder undoes SetHolder.
func (b *Bucket) RemoveHolder(fence int64) {
	x := b.spec.holders
	root, removed := b.holders().removeNode(fence)
	b.countTurn(removed, -1)
	x.spare = removed
	if root == nil {
		x.byOwner.Delete(b.owner())
		x.byValue.Delete(b.owner())
	} else {
		x.byOwner.Set(b.owner(), root)
	}
}

func (b *Bucket) countTurn(h *holder, sign int64) {
	if h == nil || (b.Scope() != policy.ScopePool && !b.AllTenants()) {
		return
	}
	turns := b.turns()
	turns = append(turns, make([]int64, max(h.Turn+1-len(turns), 0))...)
	turns[h.Turn] += sign * min(h.Tokens, maxCounted)
	if b.AllTenants() {
		b.spec.holders.byValue.Set(b.owner(), turns)
	} else {
		b.spec.holders.byTurn = turns
	}
}

func (b *Bucket) turns() []int64 {
	switch x := b.spec.holders; {
	case x == nil:
		return nil
	case b.AllTenants():
		return x.byValue.Get(b.owner())
	default:
		return x.byTurn
	}
}

// HeldBefore returns the tokens of a concurrent POOL bucket, or all_tenants value, that are held by permits whose Turn is less
// than turn. It returns 0 for any other bucket.
func (b *Bucket) HeldBefore(turn int) (held int64) {
	turns := b.turns()
	for _, n := range turns[:min(turn, len(turns))] {
		held = min(held+min(n, maxCounted), maxCounted)
	}
	return held
}

func (b *Bucket) holders() *holder {
	if b.spec.holders == nil {
		return nil
	}
	return b.spec.holders.byOwner.Get(b.owner())
}

// Holders returns how many permits hold tokens of a concurrent bucket, and their earliest expiry or Never.
func (b *Bucket) Holders() (n int64, firstExpiry logtime.Instant) {
	all := b.holders().totals()
	return all.count, all.firstExpiry
}

// InTheWay returns the grant time of the permit that blocks this charge in a concurrent bucket. If permits ended
// youngest first, it is the one whose end would make the charge fit with leave tokens remaining. The result is Never
// if the charge already fits.
func (b *Bucket) InTheWay(leave int64) logtime.Instant { return b.HolderInTheWay(leave).Granted }

// HolderInTheWay returns the permit whose grant time InTheWay returns.
func (b *Bucket) HolderInTheWay(leave int64) Holding {
	found, short := Holding{Granted: logtime.Never}, min(b.charge, maxCounted)+leave-b.Available()
	if short <= 0 {
		return found
	}
	for h := b.holders(); h != nil && short > 0; {
		if younger := h.younger.totals().tokens; younger >= short {
			h = h.younger
		} else {
			found, short, h = h.Holding, short-younger-min(h.Tokens, maxCounted), h.older
		}
	}
	return found
}

// HeldBy returns the tokens that a permit holds of a concurrent bucket.
func (b *Bucket) HeldBy(fence int64) int64 {
	if h := b.holders().find(fence); h != nil {
		return h.Tokens
	}
	return 0
}

// holder is a node of a treap that is ordered by fence, and so by grant order. Each node has the totals of its
// subtree, which a B-tree library does not offer.
type holder struct {
	Holding
	older, younger *holder
	subtree        holderTotals
}

type holderTotals struct {
	count, tokens int64
	firstExpiry   logtime.Instant
}

func (h *holder) totals() holderTotals {
	if h == nil {
		return holderTotals{firstExpiry: logtime.Never}
	}
	return h.subtree
}

// summed returns the node with its totals up to date.
func (h *holder) summed() *holder {
	a, b := h.older.totals(), h.younger.totals()
	tokens := min(min(a.tokens+b.tokens, maxCounted)+min(h.Tokens, maxCounted), maxCounted)
	h.subtree = holderTotals{a.count + b.count + 1, tokens, min(a.firstExpiry, b.firstExpiry, h.Expires)}
	return h
}

// priority returns the node's treap priority: a hash of its fence, which balances the tree without randomness. It is
// SplitMix64's finalizer.
func (h *holder) priority() uint64 {
	x := uint64(h.Fence)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (h *holder) find(fence int64) *holder {
	for h != nil && h.Fence != fence {
		if fence < h.Fence {
			h = h.older
		} else {
			h = h.younger
		}
	}
	return h
}

// insertNode returns the tree with a new node, which replaces one with the same fence.
func (h *holder) insertNode(node *holder) *holder {
	switch {
	case h == nil:
		return node.summed()
	case node.Fence == h.Fence:
		h.Holding = node.Holding
	case node.priority() > h.priority():
		node.older, node.younger = h.split(node.Fence)
		return node.summed()
	case node.Fence < h.Fence:
		h.older = h.older.insertNode(node)
	default:
		h.younger = h.younger.insertNode(node)
	}
	return h.summed()
}

func (h *holder) removeNode(fence int64) (root, removed *holder) {
	switch {
	case h == nil:
		return nil, nil
	case fence == h.Fence:
		root, h.older, h.younger = joined(h.older, h.younger), nil, nil
		return root, h
	case fence < h.Fence:
		h.older, removed = h.older.removeNode(fence)
	default:
		h.younger, removed = h.younger.removeNode(fence)
	}
	return h.summed(), removed
}

func (h *holder) split(fence int64) (older, younger *holder) {
	switch {
	case h == nil:
		return nil, nil
	case h.Fence < fence:
		h.younger, younger = h.younger.split(fence)
		return h.summed(), younger
	}
	older, h.older = h.older.split(fence)
	return older, h.summed()
}

func joined(older, younger *holder) *holder {
	switch {
	case older == nil:
		return younger
	case younger == nil:
		return older
	case older.priority() > younger.priority():
		older.younger = joined(older.younger, younger)
		return older.summed()
	}
	younger.older = joined(older, younger.older)
	return younger.summed()
}
