package ratelimit

import (
	"fmt"
	"time"

	ratelimitcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
	"github.com/admitd/admit/internal/envoy/forwardauth"
	"github.com/admitd/admit/internal/rpc/apilimit"
)

// maxEntries limits the entries of one descriptor.
const maxEntries = 32

// rateLimitRequest is a parsed Envoy request.
type rateLimitRequest struct {
	Domain      string
	Descriptors []askedDescriptor
}

// askedDescriptor is one descriptor of a request. With 0 hits it only checks the limit, and negative hits
// refund tokens.
type askedDescriptor struct {
	entries []descriptor.Entry
	hits    int64
	// idle means that it is a refund of 0 hits, so there is nothing to decide.
	idle bool
	// Overridden means that the descriptor carries its own limit.
	Overridden bool
	// Multiplied means that the descriptor's limit has a unit_multiplier above 1. It is ignored, as in
	// envoyproxy/ratelimit.
	Multiplied bool
	// limit is the descriptor's own limit. Its Unit is 0 if there is none, or if limitUnits lacks its unit.
	limit descriptor.Limit
	// stated means that the hit count is explicit, as when Envoy charges after a response: the descriptor has its
	// own, or the request's is above 1.
	stated bool
}

var limitUnits = map[typev3.RateLimitUnit]time.Duration{
	typev3.RateLimitUnit_SECOND: time.Second,
	typev3.RateLimitUnit_MINUTE: time.Minute,
	typev3.RateLimitUnit_HOUR:   time.Hour,
	typev3.RateLimitUnit_DAY:    24 * time.Hour,
	typev3.RateLimitUnit_MONTH:  30 * 24 * time.Hour,
	typev3.RateLimitUnit_YEAR:   365 * 24 * time.Hour,
}

// Problem is an invalid field. If Most is set, the field is a list whose Length is not between 1 and Most.
// If Unknown is set, the field has a number that this version of Envoy's API lacks. Otherwise it is required but empty.
type Problem struct {
	Field        string
	Length, Most int
	Unknown      bool
}

// ReadRateLimit parses and validates a request. The result is usable only if there are no problems.
func ReadRateLimit(in *ratelimitv3.RateLimitRequest) (r *rateLimitRequest, problems []Problem) {
	if in.GetDomain() == "" {
		problems = append(problems, Problem{Field: "domain"})
	}
	if n := len(in.GetDescriptors()); n < 1 || n > apilimit.Descriptors {
		problems = append(problems, Problem{Field: "descriptors", Length: n, Most: apilimit.Descriptors})
	}
	if number := unknownField(in); number != 0 {
		problems = append(problems, Problem{Field: fmt.Sprint("field ", number), Unknown: true})
	}
	if problems != nil {
		return nil, problems
	}
	r = &rateLimitRequest{Domain: in.GetDomain(), Descriptors: make([]askedDescriptor, len(in.GetDescriptors()))}
	for i, d := range in.GetDescriptors() {
		if n := len(d.GetEntries()); n < 1 || n > maxEntries {
			problems = append(problems, Problem{Field: fmt.Sprintf("descriptors[%d].entries", i), Length: n, Most: maxEntries})
			continue
		}
		if number := unknownField(d); number != 0 {
			problems = append(problems, Problem{Field: fmt.Sprintf("descriptors[%d] field %d", i, number), Unknown: true})
		}
		for j, e := range d.GetEntries() {
			if e.GetKey() == "" {
				problems = append(problems, Problem{Field: fmt.Sprintf("descriptors[%d].entries[%d].key", i, j)})
			}
		}
		r.Descriptors[i] = readDescriptor(d, in.GetHitsAddend())
	}
	return r, problems
}

// unknownField returns the number of a field of m that this version of Envoy's API lacks, or 0. Such a field can change
// what to charge, as a mode that only checks a quota does, so ignoring it is not safe.
func unknownField(m proto.Message) protowire.Number {
	unknown := m.ProtoReflect().GetUnknown()
	if len(unknown) == 0 {
		return 0
	}
	number, _, _ := protowire.ConsumeTag(unknown)
	if number == forwardauth.MarkField {
		return 0
	}
	return number
}

// readDescriptor parses a descriptor. addend is the request's hit count, used if the descriptor has none.
func readDescriptor(d *ratelimitcommonv3.RateLimitDescriptor, addend uint32) askedDescriptor {
	a := askedDescriptor{hits: max(int64(addend), 1), Overridden: d.GetLimit() != nil, stated: addend > 1}
	if own := d.GetHitsAddend(); own != nil {
		a.hits, a.stated = int64(min(own.GetValue(), admission.MaxTokens)), true
	}
	if l := d.GetLimit(); l != nil {
		a.Multiplied = l.GetUnitMultiplier().GetValue() > 1
		a.limit = descriptor.Limit{Requests: int64(l.GetRequestsPerUnit()), Unit: limitUnits[l.GetUnit()]}
	}
	if d.GetIsNegativeHits() {
		a.hits, a.idle = -a.hits, a.hits == 0
	}
	for _, e := range d.GetEntries() {
		entry := descriptor.Entry{Key: e.GetKey(), Value: e.GetValue(), Path: forwardauth.HasPath(e), Exact: forwardauth.IsExact(e)}
		a.entries = append(a.entries, entry)
	}
	return a
}

// RateLimitQuery is a request with the rules that its descriptors match.
type RateLimitQuery struct {
	*rateLimitRequest
	// Known means that the domain belongs to a pool, and shadow that the pool does not enforce its limits.
	Known, shadow bool
	// OmitHeaders leaves out the response headers.
	OmitHeaders bool
	windows     map[string]admission.Window
	shared      map[string]string
	scopes      map[string]admission.Scope
	// rules has the matching rule of each descriptor, or nil.
	rules []*descriptor.Rule
	// Op is the combined charge of all descriptors. A request that takes nothing still has an
	// empty Op, because only the leader can be sure that it takes nothing.
	Op *admission.Take
	// parts has each descriptor's index in Op.Parts, or -1 if it is not charged.
	parts []int
}

// By matches the request against its domain's rules, and returns the resulting query.
func (r *rateLimitRequest) By(domain *Domain) *RateLimitQuery {
	n := len(r.Descriptors)
	q := &RateLimitQuery{rateLimitRequest: r, rules: make([]*descriptor.Rule, n), parts: make([]int, n), Op: &admission.Take{Pool: r.Domain}}
	if domain != nil {
		q.Known, q.shadow, q.windows, q.shared = true, domain.Shadow, domain.windows, domain.shared
		q.Op.Pool, q.OmitHeaders, q.scopes = domain.pool, domain.options.OmitHeaders, domain.scopes
		for i := range r.Descriptors {
			q.rules[i] = domain.ruleFor(&r.Descriptors[i])
		}
	}
	replaced := q.replaced()
	for i, d := range r.Descriptors {
		rule := q.rules[i]
		q.parts[i] = -1
		if rule == nil || rule.Unlimited || d.idle || replaced[rule.Name] {
			continue
		}
		var part admission.TakePart
		overdraw := rule.Overdraw
		if rule == descriptor.LimitRule {
			part, overdraw = d.limit.Part(d.entries, d.hits), d.limit.Requests > 0
		} else {
			part = rule.Part(d.entries, d.hits)
		}
		// Overdraw charges the hits even if they are denied. Allow it only for an explicit hit count, because
		// charging every denied request would lock a busy caller out permanently.
		part.Overdraw = overdraw && d.stated
		q.parts[i] = len(q.Op.Parts)
		q.Op.Parts = append(q.Op.Parts, part)
	}
	return q
}

// UnknownKeys returns the keys of the first descriptor that no rule of the domain could match, or nil.
func (q *RateLimitQuery) UnknownKeys(domain *Domain) []string {
	for i, rule := range q.rules {
		if rule != nil {
			continue
		}
		if keys := domain.UnknownKeys(q.Descriptors[i].entries); keys != nil {
			return keys
		}
	}
	return nil
}

// replaced returns the names in the matching rules' Replaces lists. The request is not charged to those rules.
func (q *RateLimitQuery) replaced() (names map[string]bool) {
	for _, rule := range q.rules {
		if rule == nil {
			continue
		}
		for _, name := range rule.Replaces {
			if names == nil {
				names = map[string]bool{}
			}
			names[name] = true
		}
	}
	return names
}

func (d *Domain) ruleFor(asked *askedDescriptor) *descriptor.Rule {
	if d.options.DescriptorLimits && asked.limit.Unit != 0 {
		return descriptor.LimitRule
	}
	return d.Match(asked.entries)
}

// Domain is a pool's policy, compiled for matching Envoy's requests.
type Domain struct {
	*descriptor.Rules
	pool    string
	options admission.EnvoyOptions
	// Shadow means that the pool does not enforce its limits.
	Shadow bool
	// windows maps each calendar bucket's name to its window.
	windows map[string]admission.Window
	// shared maps each rule that leased tokens can grant to its comma-separated buckets. See sharedRules.
	shared map[string]string
	// scopes maps each bucket's name to its scope, for the levels that FromShares reports.
	scopes map[string]admission.Scope
}

// NewDomain compiles the rules of a valid pool.
func NewDomain(p *admission.PoolPolicy) *Domain {
	d := &Domain{Rules: descriptor.Compile(p), pool: p.Name, options: p.EnvoyOptions, Shadow: p.Shadow, windows: map[string]admission.Window{}}
	d.scopes = make(map[string]admission.Scope, len(p.Buckets))
	for _, b := range p.Buckets {
		d.scopes[b.Name] = b.Scope
		if b.Calendar.Window != 0 {
			d.windows[b.Name] = b.Calendar.Window
		}
	}
	d.shared = sharedRules(p)
	return d
}
