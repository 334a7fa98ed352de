package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/policy"
)

// DescriptorLimitCapacity is the capacity, and the refill per period, of the built-in KEY
// buckets for limits that arrive with a request. A limit of n charges 1/n of it per hit.
const DescriptorLimitCapacity = MaxTokens / 2

// descriptorLimitPeriods are the units of Envoy's protocol.
var descriptorLimitPeriods = [...]time.Duration{
	time.Second, time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 365 * 24 * time.Hour,
}

// DescriptorLimitBucket names the built-in KEY bucket for a unit of Envoy's protocol. Pools
// with EnvoyOptions.DescriptorLimits have them. No policy can use such a name.
func DescriptorLimitBucket(unit time.Duration) string { return "limit/" + policy.FormatDuration(unit) }

// withDescriptorLimits appends the built-in buckets.
func withDescriptorLimits(buckets []BucketPolicy) []BucketPolicy {
	for _, period := range descriptorLimitPeriods {
		name := DescriptorLimitBucket(period)
		buckets = append(buckets, BucketPolicy{
			Name: name, Key: name, Scope: ScopeKey, Capacity: DescriptorLimitCapacity, Refill: DescriptorLimitCapacity, Period: period,
		})
	}
	return buckets
}

func (op *Take) requiredLevel() (FeatureLevel, string) {
	for i := range op.Parts {
		if op.Parts[i].Key != "" || op.Parts[i].Overdraw {
			return Level2, "scope KEY"
		}
	}
	return Level1, ""
}
