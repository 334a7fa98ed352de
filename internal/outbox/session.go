package outbox

import (
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	connectTimeout   = 10 * time.Second
	statementTimeout = time.Minute
)

// session is a connection to PostgreSQL. Closing it releases the table's lock.
type session struct {
	conn     *pgx.Conn
	table    Table
	lockKey  int64
	opened   time.Time // by the database's clock
	notified bool
}

// A stored batch must survive a crash of PostgreSQL. The table's size changes faster than
// its statistics, so the planner is held to the indexes.
const settings = `
	SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off';
	SELECT set_config('client_encoding', 'UTF8', false) WHERE current_setting('server_encoding') <> 'SQL_ASCII';
	SET default_transaction_isolation = 'read committed';
	SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_sort = off; SET jit = off`

func openSession(ctx context.Context, db Database, table Table) (*session, error) {
	ctx, cancel := context.WithTimeout(ctx, max(connectTimeout, db.config.ConnectTimeout))
	defer cancel()
	s := &session{table: table}
	config := db.config.Copy()
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) {
		s.notified = s.notified || n.Payload == table.name()
	}
	var err error
	if s.conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return nil, err
	}
	var namespace string
	if _, err = s.conn.Exec(ctx, settings); err == nil {
		err = s.conn.QueryRow(ctx, `SELECT relnamespace::regnamespace::text, now() FROM pg_class WHERE oid = $1::text::regclass`,
			table.String()).Scan(&namespace, &s.opened)
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("open table %s (`admitctl outbox schema` prints its SQL): %w", table, err)
	}
	// The key comes from the name, so it is the same after the table is created again.
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%s %s.%s", channel, namespace, table.name())
	s.lockKey = int64(hash.Sum64() >> 1)
	return s, nil
}

func (s *session) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.conn.Close(ctx) // the socket is closed either way
}

func (s *session) exec(ctx context.Context, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	_, err := s.conn.Exec(ctx, sql, args...)
	return err
}

// get scans the one row of a query.
func (s *session) get(ctx context.Context, sql string, args []any, into ...any) error {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	return s.conn.QueryRow(ctx, sql, args...).Scan(into...)
}

// lock tries to make this session the active one, and then listens for new rows.
func (s *session) lock(ctx context.Context) (locked bool, err error) {
	if err := s.get(ctx, `SELECT pg_try_advisory_lock($1)`, []any{s.lockKey}, &locked); err != nil || !locked {
		return false, err
	}
	return true, s.exec(ctx, "LISTEN "+channel)
}

// evict ends the session that holds the lock if it has been silent for too long. Unlike a
// server-side timeout, this also ends one that is blocked writing to a frozen relay.
func (s *session) evict(ctx context.Context, silence time.Duration) (evicted bool, err error) {
	err = s.get(ctx, `
		SELECT coalesce(bool_or(pg_terminate_backend(pid)), false) FROM pg_locks l JOIN pg_stat_activity a USING (pid)
		WHERE locktype = 'advisory' AND granted AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = $1
			AND datname = current_database() AND state_change < clock_timestamp() - $2::interval`,
		[]any{s.lockKey, silence}, &evicted)
	return evicted, err
}

// wait returns when the table has changed or after limit. It runs a statement at every
// heartbeat, which shows the standbys that this relay is alive.
func (s *session) wait(ctx context.Context, limit, heartbeat time.Duration) error {
	for end := time.Now().Add(limit); !s.notified && time.Now().Before(end); {
		beat, cancel := context.WithTimeout(ctx, min(heartbeat, time.Until(end)))
		var err error
		for err == nil && !s.notified {
			err = s.conn.PgConn().WaitForNotification(beat)
		}
		cancel()
		if pgconn.Timeout(err) {
			err = s.exec(ctx, "SELECT 1")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
