package e2e

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/admitd/admit/e2e/harness"
)

const advisoryLocks = "pg_locks WHERE locktype = 'advisory'"

// application connects as a program that works in every pool mode.
func (o *outboxRig) application(url string) *outboxRig {
	o.t.Helper()
	conn, err := pgx.Connect(background, url+"?default_query_exec_mode=simple_protocol&client_encoding=UTF8")
	o.check(err)
	o.t.Cleanup(func() { _ = conn.Close(background) })
	return &outboxRig{t: o.t, db: conn}
}

// requireCleanSession requires that nothing of a relay is left in the session.
func (o *outboxRig) requireCleanSession() {
	o.t.Helper()
	for _, from := range []string{
		"pg_settings WHERE source = 'session' AND name NOT IN ('application_name', 'client_encoding')",
		"pg_listening_channels()", "pg_prepared_statements", advisoryLocks,
	} {
		if n := o.count(from); n != 0 {
			o.t.Errorf("the application's session has %d rows in %s", n, from)
		}
	}
}

func TestOutboxRefusesSharedConnections(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	for _, c := range []struct {
		settings []string
		backends int
	}{
		{[]string{"pool_mode = transaction"}, 1},
		{[]string{"pool_mode = statement"}, 1},
		{[]string{"pool_mode = transaction", "default_pool_size = 1"}, 1},
		{[]string{"pool_mode = transaction", "server_round_robin = 1"}, 2},
	} {
		url := harness.StartPgBouncer(t, o.postgres, c.settings...)
		app := o.application(url)
		if c.backends == 2 {
			app.exec("BEGIN")
			o.application(url).exec("SELECT 1")
			app.exec("COMMIT")
		}
		if out := o.drain(1, "--database", url); !strings.Contains(out, "use pool_mode = session") {
			t.Errorf("with %v the relay printed:\n%s", c.settings, out)
		}
		for range c.backends {
			app.requireCleanSession()
			app.exec("SELECT 1") // a round-robin pool starts the next checks at its other backend
		}
	}
}

// About half of these relays have a pooler that none of their other connections reaches.
func TestOutboxRefusesPoolersThatShareAPort(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	url := harness.StartPgBouncers(t, o.postgres, 16, "pool_mode = transaction")
	for range 8 {
		if out := o.drain(1, "--database", url); !strings.Contains(out, "use pool_mode = session") {
			t.Fatalf("the relay printed:\n%s", out)
		}
	}
	o.drain(0, "--database", harness.StartPgBouncers(t, o.postgres, 4, "pool_mode = session"))
}

func TestOutboxThroughSessionPooling(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	ranOnce := o.work()

	// The pool has no room for the connection that checks its mode.
	url := harness.StartPgBouncer(t, o.postgres, "pool_mode = session", "default_pool_size = 1")
	o.insert("jobs", "acme", "a", 5)
	o.drain(0, "--database", url)
	o.application(url).requireCleanSession()

	// A relay with a name of its own is replaced too.
	url = harness.StartPgBouncer(t, o.postgres, "pool_mode = session")
	first := o.relay("--database", url+"?application_name=first")
	o.awaitOutput(first, "relay active")
	first.Freeze()
	o.insert("jobs", "acme", "b", 5)
	o.drain(0, "--database", url, "--takeover", "2s")
	first.Kill()
	o.await(0, "admit_outbox")
	ranOnce(10)
}

// Another program leaves the relay's lock on a pooled connection, which the application then uses.
func TestOutboxEndsOnlyARelaysSession(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	r := o.relay()
	o.awaitOutput(r, "relay active")
	var key int64
	o.check(o.db.QueryRow(background, "SELECT classid::bigint << 32 | objid::bigint FROM "+advisoryLocks+" AND objsubid = 1").Scan(&key))
	r.Stop(outboxLimit)
	url := harness.StartPgBouncer(t, o.postgres, "pool_mode = transaction", "default_pool_size = 1")
	other, err := pgx.Connect(background, url+"?default_query_exec_mode=simple_protocol&client_encoding=UTF8&application_name=admit-outbox")
	o.check(err)
	_, err = other.Exec(background, "SELECT pg_advisory_lock($1)", key)
	o.check(err)
	o.check(other.Close(background))

	app := o.application(url)
	o.insert("jobs", "acme", "a", 1)
	for _, last := range [][]string{{"SELECT 2"}, {"BEGIN", "SELECT 1"}} {
		for _, sql := range last {
			app.exec(sql)
		}
		if out := o.drain(1, "--takeover", "1s", "--timeout", "1ms"); !strings.Contains(out, "may not be a relay") {
			t.Errorf("after %v the relay printed:\n%s", last, out)
		}
	}
	app.exec("COMMIT")
	app.exec("SELECT pg_advisory_unlock_all()")
	o.drain(0)
	o.requireEntries("jobs", "acme/a1")
}

func TestOutboxSkipsAReadOnlyHost(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	readOnly := harness.StartPostgresWith(t, "-c", "default_transaction_read_only=on")
	o.insert("jobs", "acme", "a", 1)
	o.drain(0, "--database", strings.TrimSuffix(readOnly.URL, "/postgres")+","+strings.TrimPrefix(o.postgres.URL, "postgres://postgres@"))
	o.requireEntries("jobs", "acme/a1")
}
