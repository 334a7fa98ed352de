package server

import (
	"context"
	"iter"
	"log/slog"
	"slices"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/report"
)

type usageService struct {
	admitv1.UnsafeUsageServiceServer
	// Reports have their own concurrency limit, so that they do not delay listings of jobs.
	longReads
	store Store
	log   *slog.Logger
}

func (s *usageService) GetUsage(ctx context.Context, in *admitv1.GetUsageRequest) (*admitv1.GetUsageResponse, error) {
	if err := convert.CheckUsageTarget(in); err != nil {
		return nil, err
	}
	image, old, done, err := s.image(ctx, in.GetStale(), in.GetTenant())
	if err != nil {
		return nil, err
	}
	defer done()
	out, err := usageReport(ctx, image, in)
	if err != nil {
		return nil, err
	}
	out.LogIndex, out.Age = image.Header().Index, old
	return out, nil
}

// usageReport builds a page of a usage report. It takes today's date from the last log entry, which is accurate
// because the leader writes a log entry whenever a day of the usage ledger ends.
func usageReport(ctx context.Context, image *admission.Image, in *admitv1.GetUsageRequest) (*admitv1.GetUsageResponse, error) {
	ledger, failed := image.Usage(in.GetPool())
	if failed != nil {
		return nil, failed
	}
	q, err := convert.ReadUsage(in, ledger, image.Header().W)
	if err != nil {
		return nil, err
	}
	page, err := q.Run(ctx, ledger)
	if err != nil {
		return nil, err
	}
	return convert.WriteUsage(in, q, ledger.Policy, page), nil
}

func (s *usageService) CorrectUsage(ctx context.Context, in *admitv1.CorrectUsageRequest) (*admitv1.CorrectUsageResponse, error) {
	op, err := s.readCorrection(ctx, in)
	if err != nil {
		return nil, err
	}
	answer, res, err := do[*admission.CorrectionResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	s.log.InfoContext(ctx, "corrected usage", "pool", op.Pool, "tenant", op.Row.Tenant, "date", in.GetDate(),
		"cost", op.Cost, "meters", string(op.Meters), "budgets", len(res.Budgets))
	out := convert.WriteCorrection(in, res)
	out.Decided = convert.WritePlace(answer.Place)
	return out, nil
}

func (s *usageService) readCorrection(ctx context.Context, in *admitv1.CorrectUsageRequest) (*admission.CorrectUsage, error) {
	if err := convert.CheckCorrection(in); err != nil {
		return nil, err
	}
	image, _, done, err := s.image(ctx, false, in.GetTenant())
	if err != nil {
		return nil, err
	}
	defer done()
	ledger, failed := image.Usage(in.GetPool())
	if failed != nil {
		return nil, failed
	}
	var current admission.Policy
	var now admission.Wall
	_, err = s.reads.view(ctx, true, func(st *admission.State, _ admission.Instant, w admission.Wall) {
		current, _, _ = st.Policy()
		now = w
	})
	var buckets []admission.BucketPolicy
	if i := slices.IndexFunc(current.Pools, func(p admission.PoolPolicy) bool { return p.Name == in.GetPool() }); i >= 0 {
		buckets = current.Pools[i].Buckets
	}
	return convert.ReadCorrection(in, ledger, buckets, now), err
}

func (s *usageService) ListBudgets(ctx context.Context, in *admitv1.ListBudgetsRequest) (*admitv1.ListBudgetsResponse, error) {
	limit, err := convert.ReadListBudgets(in)
	if err != nil {
		return nil, err
	}
	image, old, done, err := s.image(ctx, in.GetStale(), in.GetTenant())
	if err != nil {
		return nil, err
	}
	defer done()
	ledger, failed := image.Usage(in.GetPool())
	if failed != nil && failed.Reason != admission.UsageDisabled {
		return nil, failed
	}
	var now admission.Wall
	if _, err := s.reads.view(ctx, in.GetStale(), func(_ *admission.State, _ admission.Instant, w admission.Wall) { now = w }); err != nil {
		return nil, err
	}
	most, total := report.MostUsed(budgets(ctx, s.reads.replica, in.GetPool(), in.GetTenant()), limit)
	out := &admitv1.ListBudgetsResponse{Budgets: convert.WriteBudgets(most, ledger, now), Total: total, LogIndex: image.Header().Index, Age: old}
	if in.GetIncludeKeys() {
		most, out.KeyTotal = report.MostUsed(keyBudgets(ctx, s.reads.replica, in.GetPool(), in.GetTenant()), limit)
		out.KeyBudgets = convert.WriteBudgets(most, nil, now) // no forecast: RunsOut measures usage by tenant, not by key
	}
	if err := ctx.Err(); err != nil { // the lists may be incomplete
		return nil, err
	}
	return out, nil
}

// budgets yields a tenant's budgets. If tenant is empty, it yields the pool's own budgets, and every tenant's
// budgets that have any spent or reserved amount. It reads a few hundred each time it locks the state, so that
// decisions go on in between, and ends early once ctx has ended.
func budgets(ctx context.Context, replica Replica, pool, tenant string) iter.Seq[admission.Budget] {
	return func(yield func(admission.Budget) bool) {
		var list []admission.Budget
		for next, first := "", true; (first || next != "") && ctx.Err() == nil; list, first = list[:0], false {
			replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) {
				if first {
					list = st.Budgets(at, pool, tenant)
				}
				if tenant == "" {
					list, next = st.TenantBudgets(list, at, pool, next)
				}
			})
			for _, b := range list {
				if (b.Tenant == tenant || b.Spent+b.Reserved > 0) && !yield(b) {
					return
				}
			}
		}
	}
}

// keyBudgets yields the budgets of KEY buckets that have any spent or reserved amount, for one tenant, or for all
// if tenant is empty. It omits the keys of Envoy rules, which have no tenant. Like budgets, it reads in batches.
func keyBudgets(ctx context.Context, replica Replica, pool, tenant string) iter.Seq[admission.Budget] {
	return func(yield func(admission.Budget) bool) {
		var list []admission.Budget
		var next admission.KeyPlace
		for more := true; more && ctx.Err() == nil; more = next != (admission.KeyPlace{}) {
			replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) {
				list, next = st.KeyBudgets(list[:0], at, pool, tenant, next)
			})
			for _, b := range list {
				if !yield(b) {
					return
				}
			}
		}
	}
}
