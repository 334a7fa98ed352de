package descriptor

import (
	"time"

	"github.com/admitd/admit/admission"
)

// LimitRule stands for the rule of every descriptor that carries its own limit. No rule of a
// policy can have its name.
var LimitRule = &Rule{EnvoyRule: admission.EnvoyRule{Name: "descriptor:limit"}}

// Limit is the limit that a descriptor carries. All limits with one unit use the same
// built-in bucket, of which a hit costs one part in Requests.
type Limit struct {
	Requests int64
	Unit     time.Duration
}

func (l Limit) tokensPerHit() int64 {
	if l.Requests == 0 {
		return admission.DescriptorLimitCapacity + 1
	}
	return admission.DescriptorLimitCapacity / l.Requests
}

// Part returns what a descriptor with this limit takes for so many hits.
func (l Limit) Part(d []Entry, hits int64) admission.TakePart {
	keys, values := split(d)
	if l.Requests == 0 && hits == 0 {
		hits = 1 // a limit of 0 denies a check too, as a blocked bucket does
	}
	most := 2*l.Requests + 1 // exceeds the deepest debt, and keeps the product in range
	return admission.TakePart{
		Buckets: []string{admission.DescriptorLimitBucket(l.Unit)}, Tokens: max(min(hits, most), -most) * l.tokensPerHit(),
		Key: digest(joined(keys) + joined(values)), WhenFull: admission.FullAllow,
	}
}

// InHits converts the level of the built-in bucket from tokens to hits.
func (l Limit) InHits(level admission.TakeLevel) *admission.TakeLevel {
	level.Capacity, level.Refill, level.Left = l.Requests, l.Requests, min(level.Left/l.tokensPerHit(), l.Requests)
	level.NextIn = 0
	if level.Left == 0 && l.Requests > 1 {
		level.NextIn = max(level.FullIn-l.Unit+l.Unit/time.Duration(l.Requests), 0)
	}
	return &level
}
