package relay

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// deadLetter is the error prefix of a row whose job is a dead letter in admit. With stop_at_dead_letter, admit
// itself keeps that job's place among the ordered jobs.
const deadLetter = "DEAD_LETTER:"

// holdSuccessors removes ordered rows from p if an earlier row with their lock key is undelivered (see
// firstUndelivered), and the pool has stop_at_dead_letter. They are retried like shed rows, until that row is
// delivered or deleted.
func (r *relay) holdSuccessors(ctx context.Context, s *session, p *poolRows) error {
	first, err := s.firstUndelivered(ctx, p)
	if err != nil || len(first) == 0 {
		return err
	}
	call, cancel := r.callContext(ctx)
	defer cancel()
	stops := r.stopsAtDeadLetter(call, p.pool)
	var held outcome
	ids, entries := p.entryIDs[:0], p.entries[:0]
	for i, e := range p.entries {
		before, ok := first[sequence{pool: p.pool, tenant: e.Tenant, lockKey: e.LockKey}]
		if id := p.entryIDs[i]; e.Ordered && ok && before < id && stops(e.Tenant) {
			held.shed = append(held.shed, id)
		} else {
			ids, entries = append(ids, id), append(entries, e)
		}
	}
	p.entryIDs, p.entries = ids, entries
	if len(held.shed) == 0 {
		return nil
	}
	return r.settle(ctx, s, held, nil)
}

// stopsAtDeadLetter returns a function that fetches and caches a pool's stop_at_dead_letter. The function takes a
// tenant, because the credential may be scoped to tenants. It reports true if the call fails, but false if admit
// rejects the pool or tenant, so that the row is sent and gets its own error.
func (r *relay) stopsAtDeadLetter(ctx context.Context, pool string) func(tenant string) bool {
	var known, stops bool
	return func(tenant string) bool {
		if !known {
			resp, err := r.Admit.DueWork().ListDead(ctx, &admitv1.ListDeadRequest{Pool: pool, Filter: &admitv1.DeadFilter{Tenant: tenant}, PageSize: 1})
			known = !failureOf(err).rejected()
			stops = known && (err != nil || resp.GetStopAtDeadLetter())
		}
		return stops
	}
}

// firstUndelivered returns, for each lock key of p's ordered jobs, the ID of the first ordered row that is new,
// or set aside with an error other than deadLetter. It looks only at rows before p's newest job. A row is new
// again once its error is cleared.
func (s *session) firstUndelivered(ctx context.Context, p *poolRows) (map[sequence]int64, error) {
	var lockKeys []string
	for _, e := range p.entries {
		if e.Ordered {
			lockKeys = append(lockKeys, e.LockKey)
		}
	}
	if len(lockKeys) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	result, err := s.conn.Query(ctx, fmt.Sprintf(`
		SELECT tenant, lock_key, min(id) FROM (
			SELECT * FROM %[1]s o WHERE error IS NOT NULL AND NOT starts_with(error, $4)
			UNION ALL SELECT * FROM %[1]s o WHERE error IS NULL AND retry_at IS NULL AND batch_rows IS NULL
		) w WHERE ordered AND pool = $1 AND lock_key = ANY($2) AND id < $3 AND tenant IS NOT NULL GROUP BY tenant, lock_key`, s.source),
		p.pool, lockKeys, slices.Max(p.entryIDs), deadLetter)
	if err != nil {
		return nil, err
	}
	first, order, id := map[sequence]int64{}, sequence{pool: p.pool}, int64(0)
	_, err = pgx.ForEachRow(result, []any{&order.tenant, &order.lockKey, &id}, func() error {
		first[order] = id
		return nil
	})
	return first, err
}
