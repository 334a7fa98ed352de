package e2e

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// setAside requires that the table has only rows with these keys and the start of these errors.
func (o *outboxRig) setAside(want map[string]string) {
	o.t.Helper()
	rows, err := o.db.Query(background, "SELECT DISTINCT key, coalesce(error, '') FROM admit_outbox")
	o.check(err)
	var key, text string
	found := make(map[string]bool)
	_, err = pgx.ForEachRow(rows, []any{&key, &text}, func() error {
		if found[key] = true; want[key] == "" || !strings.HasPrefix(text, want[key]) {
			o.t.Errorf("row %q has the error %q, want %q", key, text, want[key])
		}
		return nil
	})
	o.check(err)
	if len(found) != len(want) {
		o.t.Errorf("rows left: %v, want %v", found, want)
	}
}

func (o *outboxRig) requireEntries(pool string, want ...string) {
	o.t.Helper()
	if got := slices.Sorted(maps.Keys(o.entries(pool))); !slices.Equal(got, want) {
		o.t.Errorf("pool %s has %v, want %v", pool, got, want)
	}
}

func TestOutboxColumns(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	// The SQL is run twice, for a name that needs quoting.
	const table, quoted = `My App.out"box'; $$ --`, `"My App"."out""box'; $$ --"`
	schema := o.admitctl("outbox", "schema", "--table", table)
	o.exec(`CREATE SCHEMA "My App"; ` + schema + schema + strings.ReplaceAll(`
		INSERT INTO @ (pool, tenant, key, category, route, group_name, due_at, max_attempts, dedupe, cost, deadline_in)
			VALUES ('jobs', 'acme', 'all', 'news', 'eu', 'june', '2100-01-01 00:00Z', 7, true, 3, '90.5 s');
		INSERT INTO @ (pool, tenant, key, costs) VALUES ('metered', 'acme', 'costs', '{"input": 30}');
		INSERT INTO @ (pool, tenant, key, due_in, every) VALUES ('jobs', 'acme', 'every', '2 days', '1 hour');
		INSERT INTO @ (pool, tenant, key, cadence) VALUES ('jobs', 'acme', 'cadence', 'poll');
		INSERT INTO @ (pool, tenant, key, deadline_at, rerun) VALUES ('jobs', 'acme', 'deadline', '2100-01-01 00:00Z', true);
		INSERT INTO @ (pool, tenant, key, route) SELECT 'jobs', 'acme', 'hot', i FROM generate_series(1, 20) i`, "@", quoted))
	o.drain(0, "--table", table)
	got, year2100 := o.entries("jobs"), time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	maps.Copy(got, o.entries("metered"))
	all, every := got["acme/all"], got["acme/every"]
	for key, ok := range map[string]bool{
		"all": all.GetCategory() == "news" && all.GetRoute() == "eu" && all.GetGroup() == "june" && all.GetDueAt().AsTime().Equal(year2100) &&
			all.GetMaxAttempts() == 7 && all.GetDedupe() && all.GetCost() == 3 &&
			all.GetDeadlineAt().AsTime().Sub(year2100) == 90500*time.Millisecond,
		"every":    every.GetEvery().AsDuration() == time.Hour && time.Until(every.GetDueAt().AsTime()).Round(24*time.Hour) == 48*time.Hour,
		"costs":    got["acme/costs"].GetCosts()["input"] == 30,
		"cadence":  got["acme/cadence"].GetCadence() == "poll",
		"deadline": got["acme/deadline"].GetDeadlineAt().AsTime().Equal(year2100),
		"hot":      got["acme/hot"].GetRoute() == "20",
	} {
		if !ok {
			t.Errorf("entry %s: %v", key, got["acme/"+key])
		}
	}

	// The relay does not wait for a table or a user that is not there, nor print the password.
	for want, args := range map[string][]string{
		"admitctl outbox schema": {"--table", "missing"},
		`"nobody"`:               {"--database", strings.Replace(o.postgres.URL, "postgres@", "nobody:hunter2@", 1)},
	} {
		r := o.relay(args...)
		if code, out := r.ExitCode(outboxLimit), r.Output(); code != 1 || !strings.Contains(out, want) || strings.Contains(out, "hunter2") {
			t.Errorf("relay %v exited with %d:\n%s", args, code, out)
		}
	}
}

func TestOutboxRowForARunningJob(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.applyPolicy(outboxPolicy + "- {name: sync, permit_ttl: 1h, events: {}}\n")
	const insert = `INSERT INTO admit_outbox (pool, tenant, key, rerun)
		VALUES ('sync', 'acme', 'unset', NULL), ('sync', 'acme', 'on', true), ('sync', 'acme', 'off', false)`
	o.exec(insert)
	o.drain(0)
	claimed, err := o.api.Admission().NextDue(t.Context(), &admitv1.NextDueRequest{Pool: "sync", MaxItems: 3})
	if len(claimed.GetClaims()) != 3 {
		t.Fatalf("claimed %v, %v; want 3 jobs", claimed, err)
	}
	o.exec(insert)
	o.exec(`INSERT INTO admit_outbox (pool, event_type, dedupe, rerun, ordered) VALUES ('sync', 'order.paid', false, false, false)`)
	o.drain(0)
	got := o.entries("sync")
	for key, want := range map[string]bool{"unset": true, "on": true, "off": false} {
		if e := got["acme/"+key]; e == nil || e.GetRerunPending() != want {
			t.Errorf("job %s is %v, want rerun_pending %t", key, e, want)
		}
	}
}

func TestOutboxSetsInvalidRowsAside(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.insert("jobs", "acme", "first", 1)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key) SELECT 'jobs', 'bad tenant ' || i, 'many' FROM generate_series(1, 1100) i`)
	want := map[string]string{"many": "INVALID_FIELD: tenant"}
	for _, c := range []struct{ key, pool, columns, values, want string }{
		{"bad€key", "jobs", "route", "'a'", "INVALID_FIELD: key"},
		{"pool", "nowhere", "route", "'a'", "POOL_NOT_FOUND"},
		{"pool-name", "", "route", "'a'", "INVALID_FIELD: pool"},
		{"category", "jobs", "category", "'unknown'", "UNKNOWN_CATEGORY"},
		{"cadence", "jobs", "cadence", "'unknown'", "INVALID_FIELD"},
		{"both-dues", "jobs", "due_at, due_in", "now(), '1s'", "INVALID_FIELD: due_at"},
		{"infinity", "jobs", "due_at", "'infinity'", "INVALID_FIELD: due_at"},
		{"far", "jobs", "due_at", "'200000-01-01'", "INVALID_FIELD: due_at"},
		{"long", "jobs", "due_in", "'100000 years'", "INVALID_FIELD: due_in"},
		{"days", "jobs", "due_in", "'200000 days'", "INVALID_FIELD: due_in: is"},
		{"monthly", "jobs", "every", "'1 month'", "INVALID_FIELD: every: has months or years"},
		{"year", "jobs", "due_in", "'1 year'", "INVALID_FIELD: due_in: has months or years"},
		{"less-a-month", "jobs", "deadline_in", "'-1 month 40 days'", "INVALID_FIELD: deadline_in: has months or years"},
		{"costs", "jobs", "costs", `'{"input": "x"}'`, "INVALID_FIELD: costs"},
		{"keys", "jobs", "keys", `'{"user": 7}'`, "INVALID_FIELD: keys"},
		{"catch-up", "jobs", "every, catch_up", "'1 hour', 'newest'", `INVALID_FIELD: catch_up: is "newest"`},
		{"no-lock", "jobs", "ordered", "true", "INVALID_FIELD: ordered"},
		{"hold", "jobs", "max_hold", "'1 month'", "INVALID_FIELD: max_hold: has months or years"},
		{"modes", "jobs", "dedupe, rerun", "true, true", "INVALID_FIELD: dedupe"},
		{"mixed", "jobs", "event_type, due_in", "'order.paid', '1s'", "INVALID_FIELD: event_type"},
		{"utf8", "jobs", "route", `E'\xff'`, "INVALID_FIELD: a text column"},
		{"costly", "metered", "costs", `'{"input": 101}'`, "NEVER_GRANTABLE"},
		{"late", "jobs", "deadline_at", "now() - interval '1 hour'", "DEAD_LETTER"},
	} {
		o.exec("INSERT INTO admit_outbox (pool, tenant, key, "+c.columns+") VALUES ($1, 'acme', $2, "+c.values+")", c.pool, c.key)
		want[c.key] = c.want
	}
	o.insert("jobs", "acme", "last", 1)
	o.drain(1)
	o.setAside(want)
	o.requireEntries("jobs", "acme/first1", "acme/last1")
	o.drain(0)
}

func TestOutboxRetriesShedRows(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.insert("small", "full", "a", 2)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, route) VALUES ('small', 'full', 'late', 'old')`)
	o.insert("small", "full", "filler", 1500)
	o.insert("small", "other", "b", 1)
	o.insert("jobs", "full", "c", 1)
	o.drain(3)
	o.requireEntries("small", "full/a1", "full/a2", "other/b1")
	o.requireEntries("jobs", "full/c1")
	o.await(1501, "admit_outbox WHERE error IS NULL AND retry_at IS NOT NULL")

	// Now there is room, but a newer row must not pass the one that waits.
	o.exec(`DELETE FROM admit_outbox WHERE key <> 'late'; UPDATE admit_outbox SET retry_at = now() + interval '1 day';
		INSERT INTO admit_outbox (pool, tenant, key, route) VALUES ('small', 'full', 'late', 'new')`)
	o.admitctl("due", "cancel", "small", "--tenant", "full", "--key", "a1", "--timeout", outboxLimit.String())
	o.drain(3)
	o.requireEntries("small", "full/a2", "other/b1")
	o.exec(`UPDATE admit_outbox SET retry_at = now() + interval '1 second' WHERE route = 'old'`)
	o.relay("--poll", "24h")
	o.await(0, "admit_outbox")
	if got := o.entries("small")["full/late"]; got.GetRoute() != "new" {
		t.Errorf("the entry is %v, want the newer row's", got)
	}
}

func TestOutboxLetsEventsPassATenantWithoutMemory(t *testing.T) {
	t.Parallel()
	node := harness.NewNode(t, harness.Folder(t))
	harness.WithEnv("GOMEMLIMIT=64MiB")(node)
	node.Launch()
	node.AwaitReady(time.Minute)
	o := newOutboxFor(t, node.Dial(), []string{"ADMIT_ADDR=" + node.Addr()})
	o.applyPolicy("pools: [{name: jobs, events: {max_count: 1000000}}]")
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, event_type) SELECT 'jobs', 'acme', repeat('k', 256), 'order.paid' FROM generate_series(1, 10000);
		INSERT INTO admit_outbox (pool, tenant, key, event_type) VALUES ('jobs', 'globex', 'a', 'order.paid'), ('jobs', NULL, 'a', 'order.paid')`)
	o.drain(3)
	o.await(0, "admit_outbox WHERE error IS NOT NULL OR tenant IS DISTINCT FROM 'acme'")
	o.await(1, "admit_outbox WHERE retry_at IS NOT NULL")
}

func TestOutboxHoldsTheSuccessorsOfARejectedRow(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.applyPolicy(outboxPolicy + "- {name: orders, max_active: 4}\n- {name: hooks, max_active: 4, stop_at_dead_letter: false}\n")
	for _, pool := range []string{"orders", "hooks"} {
		// The relay, the server's validation and the engine each reject one charge.
		o.exec(`INSERT INTO admit_outbox (pool, tenant, key, lock_key, ordered, due_in, max_attempts, category) VALUES
			($1, 'a', 'charge', 'o', true, '1 month', NULL, NULL), ($1, 'b', 'charge', 'o', true, NULL, -1, NULL),
			($1, 'c', 'charge', 'o', true, NULL, NULL, 'typo')`, pool)
		o.exec(`INSERT INTO admit_outbox (pool, tenant, key, lock_key, ordered)
			SELECT $1, tenant, 'ship', 'o', true FROM unnest(ARRAY['a', 'b', 'c', 'd']) tenant`, pool)
	}
	o.drain(1)
	o.requireEntries("orders", "d/ship")
	o.requireEntries("hooks", "a/ship", "b/ship", "c/ship", "d/ship")

	o.exec(`DELETE FROM admit_outbox WHERE pool = 'hooks' OR tenant = 'b' AND key = 'charge';
		UPDATE admit_outbox SET due_in = NULL, error = NULL WHERE tenant = 'a';
		UPDATE admit_outbox SET retry_at = now() WHERE key = 'ship'`)
	o.drain(3)
	o.requireEntries("orders", "a/charge", "a/ship", "b/ship", "d/ship")
	if got := o.admitctl("explain", "orders", "--tenant", "a", "--key", "ship"); !strings.Contains(got, "ordered job charge") {
		t.Errorf("the corrected row lost its place:\n%s", got)
	}
}

func TestOutboxLetsOthersPassLongSequences(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, lock_key, ordered) SELECT 'jobs', 'long', n, n / 2000, true FROM generate_series(0, 5999) n`)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key) SELECT 'jobs', 'repeats', 'same' FROM generate_series(1, 2000)`)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key) VALUES ('jobs', 'long', '1999')`) // follows the ordered row with its key
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, event_type) VALUES ('jobs', 'other', 'event', 'order.paid')`)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, lock_key, ordered) SELECT 'jobs', 'other', n, '0', true FROM generate_series(1, 3) n`)
	o.insert("jobs", "other", "a", 1)
	o.relay()
	o.await(0, "admit_outbox WHERE tenant = 'other'")
	if left := o.count("admit_outbox WHERE lock_key = '0'"); left <= 1000 {
		t.Errorf("the other tenant's rows were sent with only %d rows of the first order left", left)
	}
	gaps := o.count("(SELECT FROM admit_outbox WHERE ordered GROUP BY lock_key HAVING min(key::int) % 2000 + count(*) <> 2000) g")
	if same := o.count("admit_outbox WHERE key = '1999'"); gaps != 0 || same != 2 {
		t.Errorf("rows were overtaken: %d orders have gaps, and %d of 2 rows with one key are left", gaps, same)
	}
}

func TestOutboxTakesTurnsBetweenTenants(t *testing.T) {
	t.Parallel()
	for name, firstKeys := range map[string]string{"distinct keys": "n", "one key": "0"} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.exec(`INSERT INTO admit_outbox (pool, tenant, key) SELECT 'jobs', 'first', ` + firstKeys + ` FROM generate_series(1, 3000) n`)
			o.insert("jobs", "second", "k", 3000)
			o.exec(`INSERT INTO admit_outbox (pool, tenant, key, event_type) VALUES
				('jobs', 'first', 'a', 'order.paid'), ('jobs', 'first', 'b', 'order.paid'), ('jobs', 'small', 'c', 'order.paid')`)
			o.exec(`INSERT INTO admit_outbox (pool, tenant, key, lock_key, ordered) SELECT 'jobs', 'small', n, 'l', true FROM generate_series(1, 2) n`)
			o.insert("jobs", "small", "k", 10)
			o.begin("SELECT FROM admit_outbox WHERE id = 1001 OR id = 3 AND key = '0' FOR UPDATE") // holds the relay at its second page
			o.relay()
			o.await(1, relaySessions+" AND wait_event_type = 'Lock'")
			if left, second := o.count("admit_outbox WHERE tenant = 'small'"), o.count("admit_outbox WHERE ordered AND key = '2'"); left != 1 || second != 1 {
				t.Errorf("the small tenant has %d rows left, want only its second ordered one (%d)", left, second)
			}
			if events := strings.Join(o.events(), ""); events != "abc" {
				t.Errorf("published %q, want abc", events)
			}
		})
	}
}

func TestOutboxTakesTurnsBetweenCategories(t *testing.T) {
	t.Parallel()
	for name, firstKeys := range map[string]string{"distinct keys": "n", "one key": "CASE WHEN n <= 2000 THEN 0 ELSE n END"} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			const insert = "INSERT INTO admit_outbox (pool, tenant, key, category, lock_key, ordered) "
			o.exec(insert + `SELECT 'jobs', 'acme', ` + firstKeys + `, 'news', CASE WHEN n = 5000 THEN 'l' END, n = 5000 FROM generate_series(1, 5000) n`)
			o.exec(insert + `VALUES ('jobs', 'acme', '4999', 'mail', NULL, NULL), ('jobs', 'acme', 'ordered', 'mail', 'l', true), ('jobs', 'acme', 'code', 'mail', NULL, NULL),
				('jobs', 'acme', 'none', NULL, NULL, NULL), ('jobs', 'globex', '4999', 'mail', 'l', true)`)
			o.begin("SELECT FROM admit_outbox WHERE id = 1001 OR id = 3 AND key = '0' FOR UPDATE") // holds the relay at its second page
			o.relay()
			o.await(1, relaySessions+" AND wait_event_type = 'Lock'")
			var left string
			o.check(o.db.QueryRow(background, "SELECT coalesce(string_agg(key, ' ' ORDER BY id), '') FROM admit_outbox WHERE id BETWEEN 5001 AND 5005").Scan(&left))
			if left != "4999 ordered" {
				t.Errorf("the later rows %q are left, want only the two that follow a newsletter", left)
			}
		})
	}
}

func TestOutboxGivesNoExtraTurnsForCategories(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.applyPolicy("pools: [{name: jobs}]")
	o.insert("jobs", "first", "k", 3000)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, category) SELECT 'jobs', 'many', n, 'c' || n FROM generate_series(1, 2000) n`)
	o.insert("jobs", "one", "k", 2000)
	o.begin("SELECT FROM admit_outbox WHERE id = 1001 FOR UPDATE") // holds the relay at its second page
	o.relay()
	o.await(1, relaySessions+" AND wait_event_type = 'Lock'")
	const left = "admit_outbox WHERE error IS NULL AND tenant = "
	if many, one := o.count(left+"'many'"), o.count(left+"'one'"); many != 1500 || one != 1500 {
		t.Errorf("the tenants have %d and %d rows left, want 1500 each", many, one)
	}
}

func TestOutboxScope(t *testing.T) {
	t.Parallel()
	dir, setup := harness.Folder(t), &outboxRig{t: t}
	file := func(name string) string { return filepath.Join(dir, "certs", name) }
	setup.admitctl("certs", "init", "--dir", file(""), "node=127.0.0.1")
	admin := setup.admitctl("token", "new", "admin", "--file", file("tokens"), "--role", "admin")
	reader := setup.admitctl("token", "new", "reader", "--file", file("tokens"), "--role", "reader")
	scoped := setup.admitctl("token", "new", "relay", "--file", file("tokens"), "--role", "worker", "--pool", "jobs", "--tenant", "acme", "--category", "mail")
	node := harness.NewNode(t, dir)
	harness.With("--tls-cert", file("node.crt"), "--tls-key", file("node.key"), "--tokens-file", file("tokens"))(node)
	cfg, err := client.LoadTLS(file("ca.crt"), "", "")
	setup.check(err)
	cfg.ServerName = "127.0.0.1"
	node.Launch()
	node.AwaitReadyWith(outboxLimit, client.WithTLS(cfg))
	o := newOutboxFor(t, node.Dial(client.WithTLS(cfg), client.WithToken(admin)),
		[]string{"ADMIT_ADDR=" + node.Addr(), "ADMIT_CA_CERT=" + file("ca.crt"), "ADMIT_TOKEN=" + admin})
	const insert = "INSERT INTO admit_outbox (pool, tenant, key, category) VALUES "
	o.exec(insert + "('jobs', 'acme', 'taken', 'news')")
	o.drain(0)
	o.exec(insert + "('jobs', 'acme', 'sent', 'news')")
	o.crashAfterSend()
	o.exec(insert + `('jobs', 'acme', 'a', 'mail'), ('jobs', 'globex', 'tenant', 'mail'), ('jobs', 'globex', 'tenant2', 'mail'),
		('jobs', 'acme', 'b', 'mail'), ('small', 'acme', 'pool', 'mail'), ('jobs', 'acme', 'category', 'news'),
		('jobs', 'acme', 'taken', 'mail'), ('jobs', 'acme', 'c', 'mail')`)

	// A wrong token or role is not the fault of the rows.
	for _, token := range []string{"wrong", reader} {
		o.env = append(o.env, "ADMIT_TOKEN="+token)
		o.drain(1, "--timeout", "100ms")
		o.await(0, "admit_outbox WHERE error IS NOT NULL")
	}

	o.env = append(o.env, "ADMIT_TOKEN="+scoped)
	o.drain(1)
	o.setAside(map[string]string{
		"tenant": "PERMISSION_DENIED: tenant is outside", "tenant2": "PERMISSION_DENIED: tenant is outside", "pool": "PERMISSION_DENIED: pool",
		"category": "PERMISSION_DENIED: category", "taken": "PERMISSION_DENIED: entries names", "sent": "OUTCOME_UNKNOWN",
	})
	o.requireEntries("jobs", "acme/a", "acme/b", "acme/c", "acme/sent", "acme/taken")
}

func TestDocsOutbox(t *testing.T) {
	t.Parallel()
	o := newNodeOperator(t, "outbox.md")
	url := harness.StartPostgres(t)
	o.shell.export(t, "DATABASE_URL="+url)
	followPage(t, "docs/guides/outbox.md", o.follow)
}
