package relay

import (
	"context"
	"fmt"
	"time"
)

// lookAheadRows limits the rows that lookAhead's query scans, and so its duration.
const lookAheadRows = 1_000_000

// These queries select the rows that lookAhead may deliver ahead of older ones, for inTurns to serve by tenant.
// Jobs must stay in order only within a tenant, but events within their whole pool, so events get a NULL tenant.
const (
	// heads selects all events, and the jobs that are first for both their key and their ordered lock key.
	heads = `(SELECT min(id), pool, tenant FROM fresh WHERE ordered GROUP BY lock_key, tenant, pool
		UNION ALL SELECT id, pool, tenant FROM fresh WHERE ordered IS NOT TRUE)
		INTERSECT SELECT min(id), pool, tenant FROM fresh WHERE event_type IS NULL GROUP BY key, tenant, pool
		UNION ALL SELECT id, pool, NULL FROM fresh WHERE event_type IS NOT NULL`
	// otherTenants leaves out the tenants that already get their share of the oldest rows (see wellServed), which
	// saves sorting their backlogs.
	otherTenants = `SELECT id, pool, CASE WHEN event_type IS NULL THEN tenant END FROM fresh
		WHERE event_type IS NOT NULL OR (pool, tenant) NOT IN (SELECT * FROM unnest($1::text[], $2::text[]))`
)

// lookAhead delivers newer rows if page, the maxRows oldest, is full, so that one backlog does not block other
// tenants. Its query is slow in a large table, so it gets at most a fifth of the relay's time. It gets half if
// the page is mostly jobs that must wait for earlier ones (see sequence): the page then hardly advances, because
// a call takes only one row of each sequence.
func (r *relay) lookAhead(ctx context.Context, s *session, page []row) error {
	start := time.Now()
	if len(page) < maxRows || start.Before(r.nextLookAhead) {
		return nil
	}
	pools, tenants := wellServed(page)
	ready, args, rest := otherTenants, []any{pools, tenants}, time.Duration(4)
	if followers(page) >= maxRows/2 {
		ready, args, rest = heads, nil, 1
	}
	defer func() { r.nextLookAhead = time.Now().Add(rest * time.Since(start)) }()
	rows, err := s.inTurns(ctx, ready, args)
	if err != nil {
		return err
	}
	return r.deliver(ctx, s, rows)
}

// wellServed returns the tenants whose jobs fill at least half of an equal share of the page. pools[i] is the pool
// of tenants[i].
func wellServed(page []row) (pools, tenants []string) {
	jobs := make(map[sequence]int)
	for _, r := range page {
		if r.entry != nil {
			jobs[sequence{pool: r.pool, tenant: r.entry.Tenant}]++
		}
	}
	for owner, n := range jobs {
		if 2*n*len(jobs) >= len(page) {
			pools, tenants = append(pools, owner.pool), append(tenants, owner.tenant)
		}
	}
	return pools, tenants
}

// followers counts the rows that must wait for an earlier row of the same page.
func followers(page []row) (n int) {
	seen := make(sequences, len(page))
	for _, r := range page {
		if r.entry != nil && !seen.add(r.pool, r.entry) {
			n++
		}
	}
	return n
}

// inTurns returns new rows round-robin, oldest first, from each tenant's jobs and each pool's events. It uses one
// statement, because a later page could show a row whose predecessor was committed after an earlier page was read.
func (s *session) inTurns(ctx context.Context, ready string, args []any) ([]row, error) {
	return s.rows(ctx, fmt.Sprintf(`(
		WITH fresh AS (
			SELECT id, pool COLLATE "C", tenant COLLATE "C", key COLLATE "C", lock_key COLLATE "C", ordered, event_type
			FROM %[1]s n WHERE error IS NULL AND %[2]s ORDER BY id LIMIT %[3]d)
		SELECT row_number() OVER (PARTITION BY tenant, pool ORDER BY id), id
		FROM (%[4]s) ready (id, pool, tenant) ORDER BY 1, 2
	) turns (turn, head), LATERAL (SELECT * FROM %[1]s n WHERE id = head OFFSET 0)`, s.source, isNew, lookAheadRows, ready), isNew, "turn, head", args...)
}
