package sidecar

import (
	"context"
	"log/slog"
	"sync"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/envoy/ratelimit"
	"github.com/admitd/admit/internal/failover"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/share"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

const (
	// maxDomains and maxDomainBytes limit the number of cached domains and the length of their names,
	// because callers choose the domains.
	maxDomains     = 64
	maxDomainBytes = 1 << 10
	// rulesFor is the age at which cached rules are reloaded even if no new policy revision was
	// reported. That is how a sidecar with no leased tokens learns that the policy has gained a `share`.
	rulesFor = 10 * time.Second
	// rulesAgain is the minimum interval between two reads of a domain's rules, and rulesWithin is the
	// timeout of each read.
	rulesAgain  = 100 * time.Millisecond
	rulesWithin = 3 * time.Second
)

// envoyService grants Envoy's requests from leased tokens where their rules allow it. It forwards
// the others once, because a retry could charge twice.
type envoyService struct {
	ratelimitv3.UnsafeRateLimitServiceServer
	up      *client.Client
	cluster ratelimitv3.RateLimitServiceClient
	rules   admitv1alpha1.ShareServiceClient
	shares  *share.Cache
	leasing bool
	log     *slog.Logger
	limits  *saturation.Monitor

	ctx     context.Context
	stop    context.CancelFunc
	reading sync.WaitGroup

	mu      sync.Mutex
	domains map[string]*domainRules
}

// domainRules caches the rules of one Envoy domain. envoyService.mu guards it.
type domainRules struct {
	// domain is nil while its rules are unknown or unusable.
	domain   *ratelimit.Domain
	revision int64
	asked    time.Time
	reading  bool
}

func newEnvoyService(up *client.Client, shares *share.Cache, leasing bool, log *slog.Logger, limits *saturation.Monitor) *envoyService {
	conn := up.Conn()
	s := &envoyService{
		up: up, cluster: ratelimitv3.NewRateLimitServiceClient(conn), rules: admitv1alpha1.NewShareServiceClient(conn),
		shares: shares, leasing: leasing, log: log, limits: limits, domains: map[string]*domainRules{},
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

func (s *envoyService) close() {
	s.stop()
	s.reading.Wait()
}

func (s *envoyService) ShouldRateLimit(ctx context.Context, in *ratelimitv3.RateLimitRequest) (*ratelimitv3.RateLimitResponse, error) {
	if domain, revision := s.rulesOf(in.GetDomain()); domain != nil {
		if asked, problems := ratelimit.ReadRateLimit(in); problems == nil {
			q := asked.By(domain)
			if rows := q.FromShares(ctx, s.shares, revision); rows != nil {
				return ratelimit.WriteRateLimit(rows, q.OmitHeaders), nil
			}
		}
	}
	var resp *ratelimitv3.RateLimitResponse
	err := failover.Of(s.up).Health.Attempt(ctx, func(ctx context.Context) (err error) {
		resp, err = s.cluster.ShouldRateLimit(ctx, in)
		return err
	})
	return resp, err
}

// rulesOf returns a domain's cached rules, and reloads them in the background if they may be outdated.
func (s *envoyService) rulesOf(name string) (domain *ratelimit.Domain, revision int64) {
	if !s.leasing || name == "" || len(name) > maxDomainBytes {
		return nil, 0
	}
	current := s.shares.Revision()
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.domains[name]
	if d == nil {
		if !s.makeRoom() {
			s.limits.Reached(saturation.EnvoyDomains)
			return nil, 0
		}
		d = &domainRules{}
		s.domains[name] = d
	}
	if age := time.Since(d.asked); !d.reading && (age >= rulesFor || (age >= rulesAgain && d.revision != 0 && d.revision != current)) {
		d.reading, d.asked = true, time.Now()
		s.reading.Go(func() { s.read(name, d) })
	}
	return d.domain, d.revision
}

// makeRoom reports whether the cache has room for another domain. A full cache first evicts the domains
// that have had no recent request.
func (s *envoyService) makeRoom() bool {
	if len(s.domains) >= maxDomains {
		for name, d := range s.domains {
			if time.Since(d.asked) >= 2*rulesFor {
				delete(s.domains, name)
			}
		}
	}
	return len(s.domains) < maxDomains
}

func (s *envoyService) read(name string, d *domainRules) {
	ctx, cancel := context.WithTimeout(s.ctx, rulesWithin)
	defer cancel()
	asked := time.Now()
	resp, err := s.rules.GetRules(ctx, &admitv1alpha1.GetRulesRequest{Domain: name})
	var domain *ratelimit.Domain
	if err == nil {
		s.shares.Learn(resp.GetPolicyRevision(), asked)
		domain = ratelimit.SharedDomain(resp.GetPool())
	} else {
		s.log.Debug("reading Envoy rules failed", "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d.reading = false
	if err == nil { // on an error, keep the old rules so that leased tokens stay usable
		d.domain, d.revision = domain, resp.GetPolicyRevision()
	}
}
