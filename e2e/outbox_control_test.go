package e2e

import (
	"context"
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

//go:embed testdata/outbox-released.sql
var releasedOutboxSchema string

func TestOutboxAddsColumnsToAReleasedTable(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.exec("DROP TABLE admit_outbox; " + releasedOutboxSchema)
	o.insert("jobs", "acme", "old", 1)
	o.insert("small", "acme", "shed", 3)
	o.relay()
	o.await(1, "admit_outbox")
	o.requireEntries("jobs", "acme/old1")

	// The running relay must not drop the values of columns that it has not seen yet.
	o.exec(o.admitctl("outbox", "schema") + `DELETE FROM admit_outbox;
		INSERT INTO admit_outbox (pool, tenant, key, lock_key, ordered, keys, max_hold) VALUES ('metered', 'acme', 'new', 'account', true, '{"user": "u7"}', '90 s');
		INSERT INTO admit_outbox (pool, tenant, key, every, catch_up) VALUES ('metered', 'acme', 'sync', '1 hour', 'LATEST')`)
	o.await(0, "admit_outbox")
	got := o.entries("metered")
	if e := got["acme/new"]; e.GetLockKey() != "account" || !e.GetOrdered() || e.GetKeys()["user"] != "u7" || e.GetMaxHold().AsDuration() != 90*time.Second {
		t.Errorf("entry new: %v", e)
	}
	if e := got["acme/sync"]; e.GetCatchUp() != admitv1.CatchUp_CATCH_UP_LATEST {
		t.Errorf("entry sync: %v", e)
	}

	long := "a b?" + strings.Repeat("k", 508)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key) VALUES ('jobs', 'o''brien@example.com', '` + long + `')`)
	o.await(0, "admit_outbox")
	o.requireEntries("jobs", "acme/old1", "o'brien@example.com/"+long)
}

func TestOutboxOrderedRowWaitsForAShedOne(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	// The last tenth of the queue is for the first lane, so only the row "first" is shed.
	o.insert("lanes", "acme", "filler", 18)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, category, lock_key, ordered) VALUES
		('lanes', 'acme', 'first', NULL, 'a', true), ('lanes', 'acme', 'second', 'urgent', 'a', true), ('lanes', 'acme', 'other', 'urgent', 'b', true)`)
	o.drain(3)
	if got := o.entries("lanes"); got["acme/first"] != nil || got["acme/second"] != nil || got["acme/other"] == nil {
		t.Errorf("first: %v\nsecond: %v\nother: %v\nwant only the other", got["acme/first"], got["acme/second"], got["acme/other"])
	}
}

func TestOutboxKeepsOrderThroughShedsAndKills(t *testing.T) {
	t.Parallel()
	const rows, locks = 150, 3
	o := newOutbox(t)
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, category, lock_key, ordered)
		SELECT 'lanes', 'acme', i, CASE WHEN i % 2 = 0 THEN 'urgent' END, i % $2, true FROM generate_series(1, $1::int) i`, rows, locks)
	o.crashAfterSend()
	active := o.relay()
	o.awaitOutput(active, "rows shed")
	o.relay()

	var mu sync.Mutex
	var ran [locks][]int
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(slices.Concat(ran[:]...))
	}
	ctx, cancel := context.WithCancel(background)
	var wg sync.WaitGroup
	wg.Go(func() {
		worker := client.Worker{Client: o.api, Pool: "lanes", Concurrency: 4, Handler: func(_ context.Context, c *client.Claim) error {
			mu.Lock()
			defer mu.Unlock()
			i, err := strconv.Atoi(c.Key)
			ran[i%locks] = append(ran[i%locks], i)
			return err
		}}
		if err := worker.Run(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("worker: %v", err)
		}
	})
	stop := func() { cancel(); wg.Wait() }
	defer stop()
	harness.WaitFor(t, outboxLimit, "a third of the jobs", func() bool { return count() >= rows/3 })
	active.Kill()
	harness.WaitFor(t, outboxLimit, "all jobs", func() bool { return count() >= rows })
	stop()
	for lock, keys := range ran {
		if len(keys) != rows/locks || !slices.IsSorted(keys) {
			t.Errorf("lock key %d ran %v", lock, keys)
		}
	}
}
