package envoy

import (
	"strconv"

	ratelimitcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
	"github.com/admitd/admit/server/internal/convert"
)

// The limits of a request of Envoy's.
const (
	MaxDescriptors = 100
	maxEntries     = 32
)

// rateLimitRequest is what a request asks for.
type rateLimitRequest struct {
	Domain      string
	Descriptors []askedDescriptor
}

// askedDescriptor is one descriptor. Hits 0 only asks, negative ones give back.
type askedDescriptor struct {
	entries []descriptor.Entry
	hits    int64
	// idle says that nothing is given back: there is nothing to decide.
	idle bool
	// Overridden says that it brings a limit of its own.
	Overridden bool
}

func ReadRateLimit(in *ratelimitv3.RateLimitRequest) (*rateLimitRequest, error) {
	c := convert.NewChecker()
	if in.GetDomain() == "" {
		c.Fail("domain", "is required")
	}
	if c.Count("descriptors", len(in.GetDescriptors()), MaxDescriptors); c.Err() != nil {
		return nil, c.Err()
	}
	r := &rateLimitRequest{Domain: in.GetDomain(), Descriptors: make([]askedDescriptor, len(in.GetDescriptors()))}
	for i, d := range in.GetDescriptors() {
		r.Descriptors[i] = readDescriptor(c.In("descriptors", i), d, in.GetHitsAddend())
	}
	return r, c.Err()
}

// readDescriptor reads one; addend is what the request says for those that say nothing.
func readDescriptor(c convert.Checker, d *ratelimitcommonv3.RateLimitDescriptor, addend uint32) askedDescriptor {
	a := askedDescriptor{hits: max(int64(addend), 1), Overridden: d.GetLimit() != nil}
	if own := d.GetHitsAddend(); own != nil {
		a.hits = int64(min(own.GetValue(), convert.MaxCost))
	}
	if d.GetIsNegativeHits() {
		a.hits, a.idle = -a.hits, a.hits == 0
	}
	if !c.Count("entries", len(d.GetEntries()), maxEntries) {
		return a
	}
	for i, e := range d.GetEntries() {
		if e.GetKey() == "" {
			c.Fail("entries["+strconv.Itoa(i)+"].key", "is required")
		}
		a.entries = append(a.entries, descriptor.Entry{Key: e.GetKey(), Value: e.GetValue()})
	}
	return a
}

// RateLimitQuery is a request with the rules that its descriptors match.
type RateLimitQuery struct {
	*rateLimitRequest
	// Known says that the domain is a pool, shadow that it only watches.
	Known, shadow bool
	windows       map[string]admission.Window
	// rules are by descriptor; nil is none.
	rules []*descriptor.Rule
	// Op is what they take together. A request that takes nothing has an empty one: a
	// node that does not lead does not know that.
	Op *admission.Take
	// parts are the places in op by descriptor, -1 for none.
	parts []int
}

// By returns the request as the rules of its domain have it.
func (r *rateLimitRequest) By(domain *Domain) *RateLimitQuery {
	n := len(r.Descriptors)
	q := &RateLimitQuery{rateLimitRequest: r, rules: make([]*descriptor.Rule, n), parts: make([]int, n), Op: &admission.Take{Pool: r.Domain}}
	if domain != nil {
		q.Known, q.shadow, q.windows = true, domain.Shadow, domain.windows
	}
	for i, d := range r.Descriptors {
		if q.parts[i] = -1; domain == nil {
			continue
		}
		rule := domain.Match(d.entries)
		if q.rules[i] = rule; rule == nil || rule.Unlimited || d.idle {
			continue
		}
		q.parts[i] = len(q.Op.Parts)
		q.Op.Parts = append(q.Op.Parts, rule.Part(d.entries, d.hits))
	}
	return q
}

// Domain is a pool as Envoy's requests see it.
type Domain struct {
	*descriptor.Rules
	// Shadow says that the pool only watches.
	Shadow bool
	// windows are those of the calendar buckets, by name.
	windows map[string]admission.Window
}

// NewDomain compiles the rules of a valid pool.
func NewDomain(p *admission.PoolPolicy) *Domain {
	d := &Domain{Rules: descriptor.Compile(p), Shadow: p.Shadow, windows: map[string]admission.Window{}}
	for _, b := range p.Buckets {
		if b.Calendar.Window != 0 {
			d.windows[b.Name] = b.Calendar.Window
		}
	}
	return d
}
