// Package apilimit declares the API's limits on the lists and maps of a request, for the handlers that enforce them
// and the codec that counts items before decoding. Limits that follow from a policy's are declared by the engine.
package apilimit

import "github.com/admitd/admit/admission"

const (
	// Items limits the requests of a batch, and any list that has no limit of its own.
	Items = admission.MaxItems
	// Named limits a map by meter, bucket or key. It can be small, because a request names only those that apply to it.
	Named = admission.MaxMeters
	// SessionCalls limits a session's open calls, and so the calls that one message abandons.
	SessionCalls = 4096
	// EventTypes limits the types in a filter of events.
	EventTypes = 32
	// RuleBuckets limits the buckets of a token lease for an Envoy rule. It is more than a rule can name.
	RuleBuckets = 256
	// Descriptors limits the descriptors of an Envoy request.
	Descriptors = 100
	// UsageDimensions is the most that a usage report can group by: day, month, tenant, category and the policy's keys.
	UsageDimensions = 4 + admission.MaxUsageKeys
)
