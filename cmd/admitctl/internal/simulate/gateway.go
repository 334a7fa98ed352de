package simulate

import (
	"fmt"
	"math"
	"slices"
	"strings"

	ratelimitcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
	"github.com/admitd/admit/internal/envoy/forwardauth"
	"github.com/admitd/admit/internal/envoy/ratelimit"
)

// gateway decides recorded requests by their descriptors, with the code that a node uses for Envoy and forward auth.
//
// The pool's gateway rules then choose the buckets, and the tenant or key that each is charged to. For example, a
// request from the tenant acme for /export may take from two of acme's buckets, and from the bucket of its client
// address. The job's own tenant only names its row in the report.
type gateway struct {
	ledger *ledger
	domain *ratelimit.Domain
	// matched has the names of the rules that a descriptor has matched.
	matched map[string]bool
	// unknownKeys has the keys of the first descriptor whose keys fit no rule.
	unknownKeys []string
}

func newGateway(l *ledger) *gateway {
	return &gateway{ledger: l, domain: ratelimit.NewDomain(l.policy), matched: map[string]bool{}}
}

// match returns the query that the gateway rules produce for a request. It returns nil for a request without
// descriptors, which is not limited.
func (g *gateway) match(request *recording.Request) *ratelimit.RateLimitQuery {
	in := &ratelimitv3.RateLimitRequest{Domain: g.ledger.name, HitsAddend: uint32(min(request.Cost, math.MaxUint32))}
	for _, entries := range request.Descriptors {
		d := &ratelimitcommonv3.RateLimitDescriptor{}
		for _, e := range entries {
			d.Entries = append(d.Entries, forwardauth.EnvoyEntry(e.Key, e.Value, e.Path))
		}
		in.Descriptors = append(in.Descriptors, d)
		if rule := g.domain.Match(entries); rule != nil {
			g.matched[rule.Name] = true
		}
	}
	asked, problems := ratelimit.ReadRateLimit(in)
	if problems != nil { // --descriptors was validated, so the only possible problem is an empty list
		return nil
	}
	query := asked.By(g.domain)
	if g.unknownKeys == nil {
		g.unknownKeys = query.UnknownKeys(g.domain)
	}
	return query
}

// decide counts a job's arrival, and grants or refuses it at once with a Take.
func (g *gateway) decide(j *job) {
	r, query := g.ledger.run, g.match(j.recorded)
	j.take = &admission.Take{Pool: g.ledger.name}
	if query != nil {
		j.take = query.Op
	}
	r.arrived(j)
	r.apply(call{op: j.take, then: func(result admission.Result) {
		switch res := result.(*admission.TakeResult); {
		case res.Err != nil:
			r.reject(j, res.Err)
		case res.Refused:
			g.refuse(j, res)
		default:
			g.countTaken(j.take, res)
			r.granted(j)
			j.end(admission.OutcomeDone)
		}
	}})
}

func (g *gateway) refuse(j *job, res *admission.TakeResult) {
	var why admission.Reason
	var blocking []admission.Limit
	for i, held := range res.Held {
		if held == nil || j.take.Parts[i].Shadow {
			continue
		}
		if blocking == nil {
			why = held.Reason
		}
		blocking = append(blocking, held.Blocking...)
		g.ledger.impact.partRefused(&j.take.Parts[i], held.Blocking)
	}
	j.countShed(why, blocking)
	j.giveUp()
}

// countTaken adds an allowed request to the use of the POOL buckets.
func (g *gateway) countTaken(take *admission.Take, res *admission.TakeResult) {
	l := g.ledger
	for i := range l.policy.Buckets {
		b := &l.policy.Buckets[i]
		for n := range take.Parts {
			if tokens := partCharge(&take.Parts[n], b); b.Scope == admission.ScopePool && tokens > 0 && res.Held[n] == nil {
				l.taken[i] += tokens
				l.spend(i, "", tokens)
			}
		}
	}
}

// partCharge returns what a part of a Take asks of a bucket.
func partCharge(part *admission.TakePart, b *admission.BucketPolicy) int64 {
	switch {
	case !slices.Contains(part.Buckets, b.Name):
		return 0
	case b.PerPermit:
		return 1
	}
	return part.Tokens
}

// partHolder returns the tenant or key value whose instance of a bucket is charged by a part of a Take.
func partHolder(part *admission.TakePart, b *admission.BucketPolicy) holder {
	switch b.Scope {
	case admission.ScopeTenant:
		return holder{tenant: part.Tenant}
	case admission.ScopeKey:
		return holder{key: part.Key}
	}
	return holder{}
}

// doubts returns warnings about rules that had no effect on the replay, and descriptors that fit no rule.
func (g *gateway) doubts() (all []string) {
	if len(g.ledger.policy.Envoy) == 0 {
		return []string{"The pool has no gateway rules, so --descriptors limits nothing. Forward auth would respond with 500."}
	}
	if g.unknownKeys != nil {
		all = append(all, fmt.Sprintf("No rule has the keys of the descriptor %s, so it is not limited. Forward auth would respond with 500.", strings.Join(g.unknownKeys, ",")))
	}
	var unmatched, shadow []string
	for _, rule := range g.ledger.policy.Envoy {
		if !g.matched[rule.Name] {
			unmatched = append(unmatched, rule.Name)
		} else if rule.Shadow {
			shadow = append(shadow, rule.Name)
		}
	}
	if unmatched != nil {
		all = append(all, fmt.Sprintf("These rules matched no request: %s. Check that --descriptors has their keys.", firstNames(unmatched)))
	}
	if shadow != nil {
		all = append(all, fmt.Sprintf("These rules are in shadow mode, and refuse nothing: %s.", firstNames(shadow)))
	}
	return all
}

func firstNames(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
