package finished

import (
	"iter"
	"maps"
	"strings"

	"github.com/admitd/admit/admission/internal/slab"
)

// keyIndex finds records by key, with or without the tenant. A sorted index alone would read twenty cold records to place a
// UUID, so most records are found by the hash of their key. Which of the two parts has a record affects no result.
type keyIndex struct {
	// shards has at most one record for each hash. They are many, so that shrinking one is quick.
	shards [64]keyShard
	// rest has the records whose hash was taken, by key and tenant. So a key that many tenants use makes no long chain.
	rest index
}

type keyShard struct {
	refs map[uint32]slab.Ref
	// peak is the largest size since refs was allocated.
	peak int
}

// shardOf returns a key's shard and its FNV-1a hash.
func (x *keyIndex) shardOf(key string) (*keyShard, uint32) {
	hash := uint32(2166136261)
	for i := range len(key) {
		hash = (hash ^ uint32(key[i])) * 16777619
	}
	return &x.shards[hash>>26], hash
}

// withKey is the order of keyIndex.rest.
func (l *Log) withKey(key, tenant string) slab.Key {
	return func(ref slab.Ref) int {
		its, number, _ := l.record(ref).name()
		if order := slab.CompareText(its, key); order != 0 {
			return order
		}
		return strings.Compare(l.tenants.Name(number), tenant)
	}
}

func (l *Log) addKey(j *Job, ref slab.Ref) {
	s, hash := l.byKey.shardOf(j.Key)
	if s.refs[hash] != 0 {
		l.byKey.rest.add(l.withKey(j.Key, j.Tenant), ref)
		return
	}
	if s.refs == nil {
		s.refs = map[uint32]slab.Ref{}
	}
	s.refs[hash] = ref
	s.peak = max(s.peak, len(s.refs))
}

func (l *Log) removeKey(j *Job, ref slab.Ref) {
	s, hash := l.byKey.shardOf(j.Key)
	if s.refs[hash] != ref {
		l.byKey.rest.remove(l.withKey(j.Key, j.Tenant))
		return
	}
	delete(s.refs, hash)
	if n := len(s.refs); s.peak > 2*n+16 { // a Go map never shrinks, and records are trimmed to free memory
		smaller := make(map[uint32]slab.Ref, n)
		maps.Copy(smaller, s.refs)
		s.refs, s.peak = smaller, n
	}
}

// hashed returns the record that has the key's hash, if it has that key too. Otherwise it returns 0.
func (l *Log) hashed(key string) slab.Ref {
	s, hash := l.byKey.shardOf(key)
	if ref := s.refs[hash]; ref != 0 && l.record(ref).hasKey(key) {
		return ref
	}
	return 0
}

// find returns a tenant's record of a key, or 0.
func (l *Log) find(key, tenant string) slab.Ref {
	ref := l.hashed(key)
	if ref == 0 || l.tenantOf(ref) != tenant {
		_, ref = l.byKey.rest.seek(l.withKey(key, tenant))
	}
	return ref
}

// ofKey yields the tenant's record of a key, or every tenant's if the name is empty.
func (l *Log) ofKey(key, tenant string) iter.Seq[slab.Ref] {
	return func(yield func(slab.Ref) bool) {
		if tenant != "" {
			if ref := l.find(key, tenant); ref != 0 {
				yield(ref)
			}
			return
		}
		if ref := l.hashed(key); ref != 0 && !yield(ref) {
			return
		}
		first, _ := l.byKey.rest.seek(l.withKey(key, ""))
		for ref := range l.byKey.rest.From(first) {
			if !l.record(ref).hasKey(key) || !yield(ref) {
				return
			}
		}
	}
}
