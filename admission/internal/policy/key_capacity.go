package policy

import (
	"slices"
	"strings"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file validates a tenant's capacities in KEY buckets. They are stored among its bucket overrides: the name
// "personal" applies to each of the tenant's keys in that bucket, and "personal/alice" to one key. They use names and
// not a new field, so that a node of an earlier release refuses them instead of silently dropping them.

const (
	// MaxOverrideNames bounds the lanes, buckets and single keys that an override names. Validation applies it
	// only to settings that refer to a KEY bucket, but UpdateTenant applies it to any override.
	MaxOverrideNames = 256
	// maxKeyValue is the longest value of a request key, in bytes.
	maxKeyValue = 256
)

// JoinKey returns the name of one key of a bucket.
func JoinKey(bucket, value string) string { return bucket + "/" + value }

// SplitKey is the inverse of JoinKey. single is false for the name of a bucket, which has no slash.
func SplitKey(name string) (bucket, value string, single bool) { return strings.Cut(name, "/") }

// KeyBucket returns the KEY bucket that a name in an override refers to, or nil.
func KeyBucket(buckets []Bucket, name string) *Bucket {
	name, _, _ = SplitKey(name)
	for i := range buckets {
		if b := &buckets[i]; b.Name == name && b.Scope == ScopeKey {
			return b
		}
	}
	return nil
}

// namesKeyBucket reports whether a tenant's settings refer to a KEY bucket of the pool.
func namesKeyBucket(p *Pool, t Tenant) bool {
	return slices.ContainsFunc(collection.SortedKeys(t.Buckets), func(name string) bool { return KeyBucket(p.Buckets, name) != nil })
}

// OnlyCapacity reports whether an override sets nothing but a capacity, which is required for a KEY bucket.
func OnlyCapacity(o BucketOverride) bool { return o == BucketOverride{Capacity: o.Capacity} }

// keyCapacity checks the override with that name in a tenant's or a plan's settings, which is for the KEY bucket b.
func (c *checker) keyCapacity(at string, p *Pool, b *Bucket, t *Tenant, name string) {
	_, value, single := SplitKey(name)
	switch {
	case b.AllTenants:
		c.add(at, "no override of bucket %s, since it has all_tenants; to limit one tenant further, add a KEY bucket without all_tenants", b.Name)
	case (b.Calendar.Window == 0 && !b.Sliding && !b.Concurrent) || b.AdaptiveMin != 0:
		c.add(at, "a KEY bucket that has a window, is sliding, or is concurrent and not adaptive; bucket %s has the same settings for all keys", b.Name)
	case slices.ContainsFunc(p.Envoy, func(r EnvoyRule) bool { return slices.Contains(r.Buckets, b.Name) }):
		c.add(at, "a KEY bucket that no Envoy rule names, since a rule's keys belong to no tenant; add a rule and a bucket for these keys")
	case !OnlyCapacity(t.Buckets[name]):
		c.add(at, "only a capacity, since bucket %s has scope KEY; remove refill, period and blocked", b.Name)
	case single && t.ID == "":
		c.add(at, "no single key in a plan; put it in its tenant's override")
	case single && (value == "" || len(value) > maxKeyValue):
		c.add(at, "a key value of 1 to %d bytes after the slash, found %d", maxKeyValue, len(value))
	}
	c.between(at+".capacity", t.Buckets[name].Capacity, 1, MaxTokens)
}

// CheckKeyCount returns a violation if a tenant's settings have a capacity in a KEY bucket, and name more than
// MaxOverrideNames keys, buckets and lanes.
func CheckKeyCount(p *Pool, t *Tenant) []Violation {
	var c checker
	c.keyCount("", p, t)
	return c.found
}

func (c *checker) keyCount(at string, p *Pool, t *Tenant) {
	if n := len(t.Buckets) + len(t.LaneMaxActive); n > MaxOverrideNames && !c.uniformKeys && namesKeyBucket(p, *t) {
		c.add(at+".buckets", "at most %d keys, buckets and lanes, found %d; move keys with the same capacity to a tenant of their own", MaxOverrideNames, n)
	}
}
