package sidecar

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// maxNameBytes bounds worker_id, and maxWait the time in line: what is beyond is the
	// cluster's to refuse.
	maxNameBytes = 128
	maxWait      = time.Minute
	// silentFor is how long a node may be silent before a request is let through, where
	// the policy says so.
	silentFor = 3 * time.Second
	// mostAwaited is how many leases a request waits for: who came before it may have used
	// up the first.
	mostAwaited = 3
)

// rates answers requests for tokens alone: from a share where one has so many, else with
// what the cluster says, and where that says nothing as the policy says.
type rates struct {
	up      *upstream
	book    *shareBook
	gate    *gate
	health  *healthReporter
	metrics *metrics
}

// ofRate says whether a request may be granted from a share: it takes tokens alone, and
// asks for nothing else that the cluster would note, check or answer.
func ofRate(r *admitv1.AcquireRequest) bool {
	return r.GetRateOnly() && !r.GetSettle() && !r.GetDryRun() && r.GetRequestId() == "" && r.GetBacklog() == 0 &&
		r.GetLockKey() == "" && r.GetDedupeKey() == "" && r.Ttl == nil && r.MaxHold == nil && r.IssuedAt == nil &&
		len(r.GetCosts()) == 0 && len(r.GetKeys()) == 0 && !r.GetReportLimits() &&
		len(r.GetWorkerId()) <= maxNameBytes && costOf(r) >= 1 && costOf(r) <= maxShareTokens &&
		(r.MaxWait == nil || r.GetMaxWait().IsValid() && r.GetMaxWait().AsDuration() >= 0 && r.GetMaxWait().AsDuration() <= maxWait)
}

func costOf(r *admitv1.AcquireRequest) int64 {
	if r.Cost == nil {
		return 1
	}
	return r.GetCost()
}

func keyOf(r *admitv1.AcquireRequest) shareKey {
	return shareKey{r.GetPool(), r.GetTenant(), r.GetCategory()}
}

// passes is the answer to a request that is granted here, without source and shedding.
func passes(k shareKey, lane string) *admitv1.AcquireResponse {
	return &admitv1.AcquireResponse{Decision: &admitv1.Decision{Outcome: &admitv1.Decision_Permit{Permit: &admitv1.Permit{
		Pool: k.pool, Tenant: k.tenant, Lane: lane, State: admitv1.PermitState_PERMIT_STATE_SPENT,
	}}}}
}

// take grants a request from a share, if one has so many tokens. It is noted once, however
// often it is tried.
func (s *rates) take(r *admitv1.AcquireRequest, noted bool) taken {
	got := s.book.take(keyOf(r), costOf(r), noted)
	if got.grant != nil {
		s.metrics.fromShare.Inc()
	}
	return got
}

// await grants a request from what is being leased, if that is known to be lent: many that
// find nothing left would ask the cluster for one and the same thing.
func (s *rates) await(ctx context.Context, r *admitv1.AcquireRequest, coming <-chan struct{}) *admitv1.AcquireResponse {
	for range mostAwaited {
		if coming == nil {
			return nil
		}
		select {
		case <-coming:
		case <-ctx.Done():
			return nil
		}
		got := s.take(r, true)
		if got.grant != nil {
			return got.grant
		}
		coming = got.coming
	}
	return nil
}

// fallBack grants a request that no node decides, where the policy says so; else it
// returns the error.
func (s *rates) fallBack(r *admitv1.AcquireRequest, onLoss admitv1.TokenShare_OnLoss, err error) (*admitv1.AcquireResponse, error) {
	if onLoss == admitv1.TokenShare_ON_LOSS_UNSPECIFIED { // not known
		return nil, err
	}
	s.metrics.fallbacks.WithLabelValues(onLoss.String()).Inc()
	resp := s.book.pass(keyOf(r), costOf(r))
	if resp == nil {
		return nil, err
	}
	s.metrics.fromFallback.Inc()
	return resp, nil
}

func survives(l admitv1.TokenShare_OnLoss) bool {
	return l == admitv1.TokenShare_OPEN || l == admitv1.TokenShare_SAFE
}

// acquire answers one request.
func (s *rates) acquire(ctx context.Context, in *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error) {
	got := s.take(in, false)
	if got.grant != nil {
		return got.grant, nil
	}
	return s.ask(ctx, in, got)
}

// ask answers a request that no share has the tokens for.
func (s *rates) ask(ctx context.Context, in *admitv1.AcquireRequest, got taken) (resp *admitv1.AcquireResponse, err error) {
	err = s.reach(ctx, survives(got.onLoss), in.GetMaxWait().AsDuration(), func(ctx context.Context) (err error) {
		if resp = s.await(ctx, in, got.coming); resp == nil {
			sent := time.Now()
			resp, err = s.up.acquireOnce(ctx, in)
			s.book.observeAcquire(in, resp, sent)
		}
		return err
	})
	if err != nil && s.lost(ctx, err) {
		return s.fallBack(in, got.onLoss, err)
	}
	if resp.GetSource() != admitv1.DecisionSource_DECISION_SOURCE_SHARE && resp.GetDecision().GetPermit() != nil {
		s.metrics.fromCluster.Inc()
	}
	return resp, err
}

// reach makes a call to the cluster. One whose failure may be made good for ends as soon
// as it is known that no node decides, or a node has been silent for too long before the
// worker's own deadline.
func (s *rates) reach(ctx context.Context, impatient bool, wait time.Duration, ask func(context.Context) error) error {
	if !impatient {
		return ask(ctx)
	}
	deciding := s.health.deciding()
	if deciding.Err() != nil {
		return errNoLeader
	}
	patience := silentFor + wait
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)*4/5)
	}
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	defer context.AfterFunc(deciding, cancel)()
	err := ask(asking)
	if err != nil && !denied(err) && asking.Err() != nil && ctx.Err() == nil {
		return errNoAnswer
	}
	return err
}

// lost says whether a call failed because no node that decides was reached.
func (s *rates) lost(ctx context.Context, err error) bool {
	if ctx.Err() != nil || s.gate.closing.Err() != nil || denied(err) || reasonOf(err) == reasonPermissionsChanged {
		return false
	}
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || reasonOf(err) == reasonOutcomeUnknown
}
