package outbox

import (
	"context"
	"fmt"
	"time"
)

// lookAheadRows bounds the time of the query for heads.
const lookAheadRows = 1_000_000

// lookAhead delivers the rows that long sequences hide. A call takes one row of each sequence, so a page
// that a few of them fill hardly advances. Its query is slow in a large table, and gets at most half of the relay's time.
func (r *relay) lookAhead(ctx context.Context, s *session, page []row) error {
	start := time.Now()
	if len(page) < maxRows || start.Before(r.nextLookAhead) || followers(page) < maxRows/2 {
		return nil
	}
	defer func() { r.nextLookAhead = time.Now().Add(time.Since(start)) }()
	heads, err := s.heads(ctx)
	if err != nil {
		return err
	}
	return r.deliver(ctx, s, heads)
}

// followers counts the rows that wait for an earlier one of the page.
func followers(page []row) (n int) {
	seen := make(sequences, len(page))
	for _, r := range page {
		if r.entry != nil && !seen.add(r.pool, r.entry) {
			n++
		}
	}
	return n
}

// heads returns the oldest new rows that are events, or first for both their key and their order. It is one
// statement, because a later page could show a row whose predecessor was committed after an earlier page was read.
func (s *session) heads(ctx context.Context) ([]row, error) {
	return s.rows(ctx, fmt.Sprintf(`(
		WITH fresh AS (
			SELECT id, pool COLLATE "C", tenant COLLATE "C", key COLLATE "C", lock_key COLLATE "C", ordered, event_type
			FROM %[1]s n WHERE error IS NULL AND %[2]s ORDER BY id LIMIT %[3]d)
		(SELECT min(id) FROM fresh WHERE ordered GROUP BY lock_key, tenant, pool UNION ALL SELECT id FROM fresh WHERE ordered IS NOT TRUE)
		INTERSECT SELECT min(id) FROM fresh WHERE event_type IS NULL GROUP BY key, tenant, pool
		UNION ALL SELECT id FROM fresh WHERE event_type IS NOT NULL ORDER BY 1
	) heads (head), LATERAL (SELECT * FROM %[1]s n WHERE id = head OFFSET 0)`, s.source, isNew, lookAheadRows), isNew, "head")
}
