package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func TestOutboxCrashBetweenSendAndDelete(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	ranOnce := o.work()

	o.insert("jobs", "acme", "a", 50)
	o.crashAfterSend()
	ranOnce(50)
	o.await(50, "admit_outbox WHERE key LIKE 'a%'")
	o.insert("jobs", "acme", "b", 5) // must not join the batch that is resent
	o.postgres.Crash()
	o.db = o.connect()
	o.drain(0)
	o.await(0, "admit_outbox")
	ranOnce(55)

	// Too late for the request ID: the rows are set aside, and later ones go on.
	o.insert("jobs", "acme", "c", 10)
	o.crashAfterSend()
	ranOnce(65)
	o.exec("UPDATE admit_outbox SET created_at = created_at - interval '9 minutes'")
	o.insert("jobs", "acme", "d", 5)
	o.drain(1)
	o.await(10, "admit_outbox WHERE key LIKE 'c%' AND error LIKE 'OUTCOME_UNKNOWN: %'")
	o.await(10, "admit_outbox")
	ranOnce(70)

	// A new table has the old row IDs, but not the old request IDs.
	o.exec("DROP TABLE admit_outbox; " + o.admitctl("outbox", "schema"))
	o.insert("jobs", "acme", "e", 50)
	o.drain(0)
	ranOnce(120)
}

func TestOutboxPublishesOnce(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, event_type) VALUES ('jobs', 'acme', 'a', 'order.paid'), ('jobs', NULL, 'a', 'order.sent')`)
	o.crashAfterSend()
	if got := o.events(); !slices.Equal(got, []string{"a", "a"}) {
		t.Fatalf("events before the retry: %v", got)
	}
	o.exec(`INSERT INTO admit_outbox (pool, key, event_type, event_id) VALUES
		('jobs', 'b', 'order.paid', 'same'), ('jobs', 'b', 'order.paid', 'same'), ('jobs', 'mismatch', 'order.paid', 'same'),
		('jobs', 'reserved', 'admit.own', 'x'), ('small', 'disabled', 'order.paid', 'y'), ('jobs', 'c', 'order.paid', 'z')`)
	o.drain(1)
	if got := o.events(); !slices.Equal(got, []string{"a", "a", "b", "c"}) {
		t.Errorf("events: %v", got)
	}
	o.setAside(map[string]string{"mismatch": "REQUEST_MISMATCH", "reserved": "INVALID_FIELD: type", "disabled": "EVENTS_DISABLED"})
}

func TestOutboxThroughKills(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Folder(t), 3)
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr())
	}
	o := newOutboxFor(t, c.Dial(), []string{"ADMIT_ADDR=" + strings.Join(addrs, ",")})
	ranOnce := o.work()
	relays := []harness.Relay{o.relay(), o.relay()}
	const transactions, rows = 10, 20
	rounds := size(4, 9)
	for round := range rounds {
		leader := c.Nodes[c.Leader()]
		for i := range transactions {
			prefix := fmt.Sprintf("%d-%d-", round, i)
			o.exec("BEGIN")
			o.insert("jobs", "acme", "rolled-back-"+prefix, rows)
			o.exec("ROLLBACK; BEGIN")
			o.insert("jobs", "acme", prefix, rows)
			o.exec(`INSERT INTO admit_outbox (pool, key, event_type) VALUES ('jobs', $1, 'order.paid')`, prefix)
			o.exec("COMMIT")
			if i == transactions/2 && round%2 == 1 {
				leader.Kill()
			}
		}
		relays[round%2].Kill()
		relays[round%2] = o.relay()
		if !leader.Running() {
			leader.Restart()
		}
		o.await(0, "admit_outbox")
	}
	ranOnce(rounds * transactions * rows)
	if got := o.events(); len(got) != rounds*transactions || !slices.IsSorted(got) {
		t.Errorf("events %v, want %d in order", got, rounds*transactions)
	}
}

func TestOutboxWakesAndReconnects(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	ranOnce := o.work()
	r := o.relay("--poll", "24h")
	awaitIdle := func() {
		o.await(1, relaySessions+" AND state = 'idle' AND (query LIKE 'SELECT EXISTS%' OR query = 'SELECT 1')")
	}

	// The row with the lower ID commits last.
	awaitIdle()
	slow := o.begin(`INSERT INTO admit_outbox (pool, tenant, key) VALUES ('jobs', 'acme', 'slow')`)
	o.insert("jobs", "acme", "fast", 1)
	o.await(0, "admit_outbox")
	ranOnce(1)
	awaitIdle()
	o.check(slow.Commit(background))
	o.await(0, "admit_outbox")
	ranOnce(2)

	o.postgres.Crash()
	o.db = o.connect()
	awaitIdle()
	o.insert("missing", "acme", "retried", 1)
	o.await(1, "admit_outbox WHERE error IS NOT NULL")
	awaitIdle()
	o.exec("UPDATE admit_outbox SET pool = 'jobs', error = NULL")
	o.await(0, "admit_outbox")
	ranOnce(3)
	r.Stop(outboxLimit)

	o.exec("DROP TRIGGER notify_relay ON admit_outbox")
	o.await(0, relaySessions)
	o.awaitOutput(o.relay("--poll", "100ms"), "relay active")
	for i := range 2 { // the second row comes after the relay's first read
		o.insert("jobs", "acme", fmt.Sprint("polled", i), 1)
		o.await(0, "admit_outbox")
	}
	ranOnce(5)
}

func TestOutboxReplacesAFrozenRelay(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	ranOnce := o.work()
	first := o.relay()
	o.awaitOutput(first, "relay active")
	second := o.relay("--takeover", "2s")
	o.awaitOutput(second, "relay on standby")
	first.Freeze()
	o.insert("jobs", "acme", "a", 20)
	o.await(0, "admit_outbox")
	o.awaitOutput(second, "ended the session of a silent relay")
	first.Thaw()
	second.Stop(outboxLimit)
	o.insert("jobs", "acme", "b", 20)
	o.await(0, "admit_outbox")
	ranOnce(40)
}

// Rows that never reached admit are not in doubt, however long it is down.
func TestOutboxOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Folder(t), 1)
	node := c.Nodes[0]
	o := newOutboxFor(t, node.Dial(), []string{"ADMIT_ADDR=" + node.Addr()})
	node.Kill()
	o.insert("jobs", "acme", "a", 10)
	o.drain(4, "--timeout", "200ms")
	o.exec("UPDATE admit_outbox SET created_at = created_at - interval '1 day'")
	r := o.relay()
	o.awaitOutput(r, "relay interrupted")
	node.Restart()
	o.await(0, "admit_outbox")
	o.work()(10)
}
