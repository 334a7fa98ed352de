package server

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"log/slog"
	"math"
	"unicode"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

type policyService struct {
	admitv1.UnsafePolicyServiceServer
	store Store
	reads reads
	log   *slog.Logger
	// vet is Options.VetPolicy, or nil.
	vet func(*admission.ApplyPolicy) error
}

func (s *policyService) ApplyPolicy(ctx context.Context, in *admitv1.ApplyPolicyRequest) (*admitv1.ApplyPolicyResponse, error) {
	op, err := convert.ReadApplyPolicy(in)
	if err != nil {
		return nil, err
	}
	if in.GetDryRun() {
		return s.checkPolicy(ctx, op)
	}
	op.AppliedBy = historyName(identityOf(ctx).Name)
	if s.vet != nil {
		if err := s.vet(&op); err != nil {
			return nil, err
		}
	}
	answer, res, err := do[*admission.PolicyResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, policy.Refusal(res)
	}
	if res.Changed {
		s.log.InfoContext(ctx, "applied a policy", "policy", res.Revision)
	}
	out := convert.WriteApplied(res)
	out.Decided = convert.WritePlace(answer.Place)
	return out, nil
}

// maxHistoryName is how many characters of a caller's name the policy history keeps.
const maxHistoryName = 256

// historyName makes a name safe to store and print: a Guard may return any bytes.
func historyName(name string) string {
	runes := []rune(name)
	runes = runes[:min(len(runes), maxHistoryName)]
	for i, r := range runes {
		if !unicode.IsPrint(r) {
			runes[i] = unicode.ReplacementChar
		}
	}
	return string(runes)
}

// checkPolicy is the dry run of ApplyPolicy: it returns the result without applying the
// policy.
func (s *policyService) checkPolicy(ctx context.Context, op admission.ApplyPolicy) (*admitv1.ApplyPolicyResponse, error) {
	var res *admission.PolicyResult
	_, err := s.reads.view(ctx, false, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		res = st.CheckPolicy(op)
	})
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, policy.Refusal(res)
	}
	return convert.WriteApplied(res), nil
}

func (s *policyService) PutTenants(ctx context.Context, in *admitv1.PutTenantsRequest) (*admitv1.PutTenantsResponse, error) {
	if err := s.resolveRowsMoney(ctx, in); err != nil {
		return nil, err
	}
	op, err := convert.ReadPutTenants(in)
	if err != nil {
		return nil, err
	}
	answer, res, err := do[*admission.PutTenantsResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	if res.Changed > 0 {
		s.log.InfoContext(ctx, "set tenant overrides", "pool", op.Pool, "changed", res.Changed)
	}
	return &admitv1.PutTenantsResponse{Changed: int64(res.Changed), Decided: convert.WritePlace(answer.Place)}, nil
}

func (s *policyService) GetPolicy(ctx context.Context, in *admitv1.GetPolicyRequest) (*admitv1.GetPolicyResponse, error) {
	c := convert.NewChecker()
	c.Between("revision", in.GetRevision(), 0, math.MaxInt64)
	if err := c.Err(); err != nil {
		return nil, err
	}
	var found admission.RevisionRow
	var missing *admission.Error
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		// A policy is immutable, so it is safe to use after the lock is released.
		found, missing = st.RevisionOf(in.GetRevision())
		index = st.Index()
	})
	if err != nil {
		return nil, err
	}
	if missing != nil {
		return nil, missing
	}
	out := convert.WritePolicy(found)
	out.LogIndex, out.Age = index, old
	return out, nil
}

func (s *policyService) GetPool(ctx context.Context, in *admitv1.GetPoolRequest) (*admitv1.GetPoolResponse, error) {
	pool, err := convert.ReadGetPool(in)
	if err != nil {
		return nil, err
	}
	var current admission.Policy
	var moved *admission.Error
	out := &admitv1.GetPoolResponse{}
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		current, out.Revision, _ = st.Policy()
		moved = st.Moved(pool)
		if in.GetWithSecret() {
			out.Secret = poolSecret(st.Secret(), pool)
		}
		out.LogIndex, out.FeatureLevel = st.Index(), uint32(st.FeatureLevel())
	})
	if err != nil {
		return nil, err
	}
	if moved != nil {
		return nil, moved
	}
	out.Pool, out.Age = convert.WritePool(current, pool), old
	if out.Pool == nil {
		return nil, &admission.Error{Reason: admission.PoolNotFound, Field: "pool", Message: "there is no such pool", Meta: []string{"pool", pool}}
	}
	return out, nil
}

// poolSecret derives a pool's secret from the cluster's, so that a credential for one pool learns nothing of another's.
func poolSecret(clusterSecret, pool string) []byte {
	if clusterSecret == "" {
		return nil
	}
	mac := hmac.New(sha256.New, []byte(clusterSecret))
	mac.Write([]byte(pool))
	return mac.Sum(nil)
}

func (s *policyService) ListRevisions(ctx context.Context, in *admitv1.ListRevisionsRequest) (*admitv1.ListRevisionsResponse, error) {
	var all []admission.RevisionRow
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		all, index = st.Revisions(), st.Index()
	})
	if err != nil {
		return nil, err
	}
	out := convert.WriteRevisions(all)
	out.LogIndex, out.Age = index, old
	return out, nil
}

func (s *policyService) Pause(ctx context.Context, in *admitv1.PauseRequest) (*admitv1.PauseResponse, error) {
	op, err := convert.ReadPause(in)
	if err != nil {
		return nil, err
	}
	at, err := s.setPause(ctx, op, "paused")
	if err != nil {
		return nil, err
	}
	return &admitv1.PauseResponse{Decided: at}, nil
}

func (s *policyService) Resume(ctx context.Context, in *admitv1.ResumeRequest) (*admitv1.ResumeResponse, error) {
	op, err := convert.ReadResume(in)
	if err != nil {
		return nil, err
	}
	at, err := s.setPause(ctx, op, "resumed")
	if err != nil {
		return nil, err
	}
	return &admitv1.ResumeResponse{Decided: at}, nil
}

func (s *policyService) setPause(ctx context.Context, op admission.Pause, done string) (*admitv1.LogPosition, error) {
	answer, res, err := do[*admission.PauseResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	target := []any{"pool", op.Pool, targetNames[op.Kind], op.Name}
	if op.Tenant != "" {
		target = append(target, "tenant", op.Tenant)
	}
	if op.Value != "" {
		target = append(target, "key", op.Value)
	}
	s.log.InfoContext(ctx, done, target...)
	return convert.WritePlace(answer.Place), nil
}

var targetNames = map[admission.TargetKind]string{
	admission.TargetTenant: "tenant",
	admission.TargetLane:   "lane",
	admission.TargetBucket: "bucket",
	admission.TargetGroup:  "group",
	admission.TargetKey:    "bucket",
}

// ApplyPolicy applies a policy for the node itself, through the leader. author is the name in the policy history.
func (s *Server) ApplyPolicy(ctx context.Context, author string, in *admitv1.ApplyPolicyRequest) (*admitv1.ApplyPolicyResponse, error) {
	ctx = context.WithValue(ctx, identityKey{}, Identity{Name: author})
	return admitv1.NewPolicyServiceClient(loopback{s.api, s.chains.own()}).ApplyPolicy(ctx, in)
}
