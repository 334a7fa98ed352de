package reference

import (
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// naiveKey is a KEY bucket of one tenant and value. It is never dropped.
type naiveKey struct {
	*naiveBucket
	// tenant is empty in an all_tenants bucket. payer is the tenant for whom the value counts towards limits.keys.
	name, tenant, value, payer string
	// checkAt is when it was last foretold to be full, at most an hour ahead. Until it
	// is found full it counts towards limits.keys. It is 0 for one that does not count.
	checkAt admission.Instant
}

// keyValues unpacks "user=2:u7,".
func keyValues(packed admission.Keys) map[string]string {
	all := map[string]string{}
	for rest := string(packed); rest != ""; {
		head, tail, _ := strings.Cut(rest, ":")
		name, digits, _ := strings.Cut(head, "=")
		size, _ := strconv.Atoi(digits)
		all[name], rest = tail[:size], tail[size+1:]
	}
	return all
}

// misspeltKey is the error for keys that lack one of a bucket's, and have one that nothing has ever read, or nil.
func (p *naivePool) misspeltKey(category string, keys admission.Keys) *admission.Error {
	given := keyValues(keys)
	lacking := slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool {
		return b.Scope == admission.ScopeKey && given[b.Key] == "" && (b.Categories == "" || names(b, category))
	})
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if lacking && !slices.Contains(p.keysEverRead, name) {
			return &admission.Error{Reason: admission.InvalidField, Field: "keys", Meta: []string{"pool", p.policy.Name, "key", name}}
		}
	}
	return nil
}

func (p *naivePool) keysOf(b admission.BucketPolicy) []*naiveKey {
	return deleteIf(p.keys, func(k *naiveKey) bool { return k.name != b.Name })
}

// key is the KEY bucket that a tenant's keys select, new if need be.
func (p *naivePool) key(b admission.BucketPolicy, tenant string, keys admission.Keys) *naiveKey {
	value, payer := keyValues(keys)[b.Key], tenant
	if b.AllTenants {
		tenant = ""
	}
	for _, k := range p.keysOf(b) {
		if k.tenant == tenant && k.value == value {
			if k.checkAt == 0 { // whoever makes it count has looked it up last
				k.payer = payer
			}
			return k
		}
	}
	k := &naiveKey{naiveBucket: newNaiveBucket(), name: b.Name, tenant: tenant, value: value, payer: payer}
	p.keys = append(p.keys, k)
	return k
}

// bucketFor is bucketOf for a request with keys.
func (p *naivePool) bucketFor(i int, tenant string, keys admission.Keys) *naiveBucket {
	if b := p.policy.Buckets[i]; b.Scope == admission.ScopeKey {
		return p.key(b, tenant, keys).naiveBucket
	}
	return p.bucketOf(i, tenant)
}

// keysInUse is how many values of a bucket count towards limits.keys.
func (p *naivePool) keysInUse(b admission.BucketPolicy) int64 {
	return int64(len(deleteIf(p.keysOf(b), func(k *naiveKey) bool { return k.checkAt == 0 })))
}

// countKeys lets the values count that are no longer full.
func (n *naive) countKeys(p *naivePool) {
	for _, k := range p.keys {
		terms := p.bucketTerms(p.bucketNamed(k.name), k.tenant)
		backsOff := k.backsOff(terms, n.t)
		if k.checkAt == 0 && !backsOff {
			k.throttles = 0
		}
		full := k.used(terms, n.t) == 0
		learns := k.learnedAt(terms, n.t) != nil
		if full && terms.concurrent {
			k.checkAt = 0
		}
		if k.checkAt != 0 || full && !backsOff && !learns {
			continue
		}
		if k.checkAt = n.t.Add(time.Hour); learns && k.learned.writtenAt.Add(time.Hour) > n.t {
			k.checkAt = k.learned.writtenAt.Add(time.Hour)
		}
		if full, ok := k.forgottenAt(terms, n.t); ok {
			k.checkAt = min(k.checkAt, full)
		}
	}
}

// checkKeys looks again at the values that should be full by now.
func (n *naive) checkKeys(p *naivePool) {
	for _, k := range p.keys {
		if k.checkAt <= n.t {
			k.checkAt = 0
		}
	}
	n.countKeys(p)
}

// changeKeys keeps the values of the KEY buckets whose name and key stay.
func (n *naive) changeKeys(old, now *naivePool) {
	now.keys = nil
	for _, k := range old.keys {
		j, i := old.bucketNamed(k.name), now.bucketNamed(k.name)
		if i < 0 || now.policy.Buckets[i].Key != old.policy.Buckets[j].Key {
			continue
		}
		was, terms := old.bucketTerms(j, k.tenant), now.bucketTerms(i, k.tenant)
		if was.concurrent != terms.concurrent || old.policy.Buckets[j].AllTenants != now.policy.Buckets[i].AllTenants {
			continue
		}
		if terms.concurrent { // it is counted anew
			k.missing = new(big.Rat)
		}
		if was != terms {
			if was.calendar != nil { // it may have had a higher capacity
				k.mostUsed = k.used(was, n.t)
			}
			k.change(was, terms, n.t, false)
			k.mostUsed = 0
		}
		now.keys = append(now.keys, k)
	}
	n.countKeys(now)
}

// keyRoom are the KEY buckets that have no room for a new value of an Acquire.
func (p *naivePool) keyRoom(op *admission.Acquire) (all []naiveLimit) {
	want, most := wantOf(op), p.policy.Limits.Keys
	for _, b := range p.policy.Buckets {
		if b.Scope != admission.ScopeKey || !want.needs(b) || want.tokens(b) == 0 {
			continue
		}
		if used := p.keysInUse(b); p.keysFull(b, op.Tenant, op.Keys) {
			all = append(all, naiveLimit{reason: admission.Cardinality, Limit: admission.Limit{
				Name: "limits.keys", Scope: admission.ScopePool, Capacity: most, Used: used, Asked: 1, RetryAfter: admission.Absent,
			}})
		}
	}
	return all
}

// keysFull reports whether a value is new to a KEY bucket that has no room for it.
func (p *naivePool) keysFull(b admission.BucketPolicy, tenant string, keys admission.Keys) bool {
	owners := ownersOf(deleteIf(p.keysOf(b), func(k *naiveKey) bool { return k.checkAt == 0 }), func(k *naiveKey) string { return k.payer })
	return crowded(owners, tenant, p.policy.Limits.Keys, whole) && p.key(b, tenant, keys).checkAt == 0
}

// keyUse is the line of limitUse for the fullest KEY bucket, if there is one.
func (p *naivePool) keyUse() []admission.LimitUse {
	var used []int64
	for _, b := range p.policy.Buckets {
		if b.Scope == admission.ScopeKey {
			used = append(used, p.keysInUse(b))
		}
	}
	if len(used) == 0 {
		return nil
	}
	return []admission.LimitUse{{Limit: "keys", Used: slices.Max(used), Capacity: p.policy.Limits.Keys}}
}

// backsOff reports whether a key is paused, or its next pause would be longer than the first.
func (k *naiveKey) backsOff(terms naiveTerms, at admission.Instant) bool {
	return k.paused(at) || k.throttles > 0 && at < k.pausedUntil.Add(orElse(terms.period, time.Minute))
}

// termsFor is bucketTerms for a request with keys.
func (p *naivePool) termsFor(i int, tenant string, keys admission.Keys) naiveTerms {
	terms := p.bucketTerms(i, tenant)
	if b := p.policy.Buckets[i]; b.Scope == admission.ScopeKey && !b.AllTenants {
		own := p.terms(tenant).Buckets
		terms.capacity = orElse(own[b.Name+"/"+keyValues(keys)[b.Key]].Capacity, orElse(own[b.Name].Capacity, b.Capacity))
		terms.ofKey = true
	}
	return terms
}

// keyBucket is the KEY bucket that a name in an override is for, or nil.
func (p *naivePool) keyBucket(name string) *admission.BucketPolicy {
	name, _, _ = strings.Cut(name, "/")
	if i := p.bucketNamed(name); i >= 0 && p.policy.Buckets[i].Scope == admission.ScopeKey {
		return &p.policy.Buckets[i]
	}
	return nil
}

// countedExcess is the part of a key's excess that is within the debt limit of its current capacity.
func (b *naiveBucket) countedExcess(terms naiveTerms) int64 {
	if !terms.ofKey || terms.calendar == nil || b.excess == 0 || b.missing.Sign() == 0 {
		return 0
	}
	return min(b.excess, max(2*terms.capacity-ceil(b.missing), 0))
}
