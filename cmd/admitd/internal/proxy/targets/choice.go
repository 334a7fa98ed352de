package targets

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"
)

// Affinity keeps related calls on one target. Among equally good targets (see tier), the zero value picks the one
// with the fewest calls in flight.
type Affinity struct {
	key uint64
	// pinned means that calls stay on their target however much busier it is than its peers. They still leave one
	// that is at MaxCalls, backing off or failing.
	pinned bool
	// weak means that the affinity only breaks ties among the least busy targets.
	weak bool
}

// Conversation returns the affinity for calls that share a cached prompt.
func Conversation(tenant, key string) Affinity { return Affinity{key: hash(tenant + "\x00" + key)} }

// ShortConversation returns the affinity for calls whose cached prompt is too short to be worth waiting for a busy
// target.
func ShortConversation(tenant, key string) Affinity {
	return Affinity{key: Conversation(tenant, key).key, weak: true}
}

// Storage returns the affinity that keeps a tenant's files and batches in one account. Failover cannot find the
// right account, because a provider accepts a batch whose file it lacks, and fails it only later.
func Storage(tenant string) Affinity { return Affinity{key: hash(tenant), pinned: true} }

// hash is the same in every process and release, so that proxies agree.
func hash(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// score returns a target's rendezvous hashing score, so that adding or removing a target moves only that target's
// conversations.
func (a Affinity) score(t *target) int64 {
	if a.key == 0 {
		return 0
	}
	x := a.key ^ t.hash // and then SplitMix64's mixing
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int64((x ^ x>>31) >> 1)
}

// leaves reports whether a target is too busy to keep the call. least is the number of calls on its least busy peer.
func (a Affinity) leaves(t *target, least int) bool {
	if a.weak {
		return t.running > least
	}
	return !a.pinned && t.running >= 2*least+max(t.Slack, 1)
}

// takesLastSlot reports whether the call would give a target all of the pool's slots, although a peer has fewer calls.
// If that target hung, no call would get a permit to reach the peer.
func (s *Search) takesLastSlot(t *target, least int) bool {
	return s.Slots > 0 && t.running+1 >= s.Slots && t.running > least && !s.Affinity.pinned
}

// tier is a sort key for the targets that may get a call; lower is better. The call's affinity chooses among those with
// the best tier.
type tier [4]int

func rank(worse bool) int {
	if worse {
		return 1
	}
	return 0
}

// best returns the call's best target, or nil. The caller must hold the lock.
func (s *Search) best(now time.Time, fits func(int) bool) (best *target) {
	var first tier
	peers, least := make([]*target, 0, 8), 0
	for _, t := range s.set.all {
		if s.visits[t.index].tried || now.Before(t.redial.until) || now.Before(s.heldAt(t, now)) {
			continue
		}
		if s.rechecks(t, now) && fits(t.index) {
			return t
		}
		failed := now.Before(t.failures.until(s.Scope, 0, s.tenant))
		own := tier{rank(t.full()), rank(failed), t.Priority, rank(!fits(t.index))}
		switch order := slices.Compare(own[:], first[:]); {
		case len(peers) == 0 || order < 0:
			first, peers, least = own, append(peers[:0], t), t.running
		case order == 0:
			peers, least = append(peers, t), min(least, t.running)
		}
	}
	var lowest [4]int64
	for _, t := range peers {
		crowded := s.Affinity.leaves(t, least) || s.takesLastSlot(t, least)
		own := [...]int64{int64(rank(crowded)), -s.Affinity.score(t), int64(t.running), int64(t.turn)}
		if best == nil || slices.Compare(own[:], lowest[:]) < 0 {
			best, lowest = t, own
		}
	}
	return best
}
