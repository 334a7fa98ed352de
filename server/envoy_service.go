package server

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/ratelimit"
	"github.com/admitd/admit/internal/share"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
)

// envoyService implements the service that Envoy's rate limit filter calls. A request's descriptors become one
// admission.Take, which charges buckets without a permit and which the leader decides as a whole. The leader is
// skipped if this node has leased enough tokens in advance to grant the request itself.
//
// It never responds with UNKNOWN, which would let traffic through whatever Envoy's failure mode. A
// request that cannot be decided gets a gRPC error instead.
type envoyService struct {
	ratelimitv3.UnsafeRateLimitServiceServer
	store   Store
	metrics *envoyMetrics
	traffic *trafficCounter
	rules   envoyRules
	shares  *share.Cache
	log     *slog.Logger
	// domainWarning throttles the warnings about domains that are unknown or have moved.
	domainWarning logThrottle
	// urlWarning throttles the warnings about forward auth URLs that no rule could match.
	urlWarning logThrottle
	// fullWarning throttles the warnings about pools that are full.
	fullWarning logThrottle
	// invalidWarning throttles the warnings about invalid requests.
	invalidWarning logThrottle
}

// envoyHealthName is the gRPC health service that envoyproxy/ratelimit reports.
const envoyHealthName = "ratelimit"

func (s *envoyService) ShouldRateLimit(ctx context.Context, in *ratelimitv3.RateLimitRequest) (*ratelimitv3.RateLimitResponse, error) {
	asked, problems := ratelimit.ReadRateLimit(in)
	if problems != nil {
		err := invalidRateLimit(problems)
		if s.invalidWarning.allow() { // Envoy shows no error, and by default lets the request through
			s.log.Warn("refused an invalid request from Envoy", "error", err)
		}
		return nil, err
	}
	rules := s.rules.current(s.store)
	q := asked.By(rules.pools[in.GetDomain()])
	var badURL error
	if isForwardAuth(in) {
		badURL = checkForwardAuthKeys(q, rules.pools[q.Domain])
	} else {
		s.warnUnknownKeys(q, rules)
	}
	if badURL != nil {
		// Charge nothing, but still ask the leader: this node's rules may be stale, or the pool may have moved.
		q = asked.By(nil)
	}
	if rows := q.FromShares(ctx, s.shares, rules.revision); rows != nil {
		s.metrics.decided(q, rows)
		s.metrics.local.Inc()
		return writeRateLimit(in, rows, q.OmitHeaders), nil
	}
	answer, res, err := do[*admission.TakeResult](ctx, s.store, q.Op)
	if err != nil {
		return nil, err
	}
	switch {
	case res.Err != nil && (res.Err.Reason == admission.PoolNotFound || res.Err.Reason == admission.PoolMoved):
		if to := domainMovedTo(s.store, q.Domain); to != "" {
			return s.denyMoved(in, to), nil
		}
		q = asked.By(nil)
	case res.Err != nil:
		return nil, res.Err
	}
	if badURL != nil {
		if s.urlWarning.allow() { // nginx discards the response's body
			s.log.Warn("a forward auth URL does not fit the policy, so its requests get 500", "error", badURL)
		}
		return nil, badURL
	}
	if !q.Known && !shadowPoolMoved(s.store, q.Domain) { // a shadow pool must never fail a request
		return nil, s.unknownDomain(q)
	}
	rows := q.Judged(res, answer.Levels)
	s.traffic.took(q.Op, rules.revision, res)
	if err := s.poolFullError(q.Op.Pool, rows); err != nil {
		return nil, err
	}
	s.metrics.decided(q, rows)
	return writeRateLimit(in, rows, q.OmitHeaders), nil
}

func invalidRateLimit(problems []ratelimit.Problem) error {
	c := convert.NewChecker()
	for _, p := range problems {
		switch {
		case p.Most > 0:
			c.Count(p.Field, p.Length, p.Most)
		case p.Unknown:
			c.Fail(p.Field, "is not in admit's version of Envoy's API, so nothing was charged; turn off the Envoy setting that sends it")
		default:
			c.Fail(p.Field, "is required")
		}
	}
	return c.Err()
}

// denyMoved denies a request for a pool that has moved. It responds with OVER_LIMIT and not with an error, because
// by default Envoy lets a request through after an error.
func (s *envoyService) denyMoved(in *ratelimitv3.RateLimitRequest, to string) *ratelimitv3.RateLimitResponse {
	if s.domainWarning.allow() {
		s.log.Warn("the pool of this Envoy domain has moved, so its requests are denied; point Envoy at the new cluster", "domain", in.GetDomain(), "to", to)
	}
	out := &ratelimitv3.RateLimitResponse{OverallCode: ratelimitv3.RateLimitResponse_OVER_LIMIT}
	for range in.GetDescriptors() {
		out.Statuses = append(out.Statuses, &ratelimitv3.RateLimitResponse_DescriptorStatus{Code: out.OverallCode})
	}
	return out
}

// logThrottle allows one line a minute, for a warning that any request can cause.
type logThrottle struct{ last atomic.Pointer[time.Time] }

func (t *logThrottle) allow() bool {
	last, now := t.last.Load(), time.Now()
	return (last == nil || now.Sub(*last) >= time.Minute) && t.last.CompareAndSwap(last, &now)
}

// warnUnknownKeys logs a warning if no rule has a descriptor's keys, which suggests a missing rule or a misspelt
// key. If only the values match no rule, that is normal and is not logged.
func (s *envoyService) warnUnknownKeys(q *ratelimit.RateLimitQuery, rules *compiledRules) {
	if !q.Known {
		return
	}
	keys := q.UnknownKeys(rules.pools[q.Domain])
	if keys != nil && rules.keyWarnings[q.Domain].allow() {
		s.log.Warn("no rule has the keys of this descriptor, so it is not limited; correct the gateway's keys, or add a rule to the pool's envoy.rules",
			"pool", q.Op.Pool, "keys", fmt.Sprintf("%.256s", strings.Join(keys, ",")))
	}
}

// unknownDomain returns the error for a domain that no pool serves, so that Envoy's failure_mode_deny decides. OK would
// switch off every limit for a typo.
func (s *envoyService) unknownDomain(q *ratelimit.RateLimitQuery) error {
	s.metrics.unmatched.WithLabelValues("domain").Add(float64(len(q.Descriptors)))
	const fix = "correct the gateway's domain, or add a pool with that name or envoy.domain"
	if s.domainWarning.allow() { // a gateway discards the error's text
		s.log.Warn("no pool serves this Envoy domain, so its requests fail; "+fix, "domain", fmt.Sprintf("%.256s", q.Domain))
	}
	return &admission.Error{Reason: admission.PoolNotFound, Field: "domain", Message: fmt.Sprintf("no pool serves the domain %.256q; %s", q.Domain, fix)}
}

// envoyRules caches the compiled Envoy rules of the current policy.
type envoyRules struct{ last atomic.Pointer[compiledRules] }

// compiledRules are the Envoy rules of one policy, which is identified by its revision and the time
// it was applied.
type compiledRules struct {
	revision int64
	applied  admission.Wall
	pools    map[string]*ratelimit.Domain // by domain
	// keyWarnings are by domain too, so that one pool's warning does not hide another's.
	keyWarnings map[string]*logThrottle
}

// current returns the rules of the current policy, and recompiles them if it has changed.
func (r *envoyRules) current(store Replica) *compiledRules {
	var policy admission.Policy
	var now compiledRules
	store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		policy, now.revision, now.applied = st.Policy()
	})
	last := r.last.Load()
	if last == nil || last.revision != now.revision || last.applied != now.applied {
		now.pools = make(map[string]*ratelimit.Domain, len(policy.Pools))
		now.keyWarnings = make(map[string]*logThrottle, len(policy.Pools))
		for i := range policy.Pools {
			p := &policy.Pools[i]
			now.pools[p.EnvoyDomain()] = ratelimit.NewDomain(p)
			now.keyWarnings[p.EnvoyDomain()] = &logThrottle{}
		}
		last = &now
		r.last.Store(last)
	}
	return last
}
