package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// outboxLimit only catches hangs.
const outboxLimit = 3 * time.Minute

const outboxPolicy = `
pools:
- name: jobs
  max_active: 64
  permit_ttl: 20s
  lanes: [{name: mail}]
  categories: {mail: mail, news: mail}
  cadences: [{name: poll, base: 1m}]
  limits: {entries_per_tenant: 1000000}
  events: {}
- name: small
  max_active: 4
  limits: {entries_per_tenant: 2}
- name: lanes
  max_active: 4
  lanes: [{name: urgent}, {name: bulk}]
  categories: {urgent: urgent}
  limits: {entries_per_tenant: 20}
- name: metered
  max_active: 4
  buckets:
  - {name: input, scope: POOL, charge: COST, meter: input, capacity: 100, refill: 1, period: 24h}
  - {name: user, scope: KEY, key: user, capacity: 100, refill: 1, period: 24h}
`

// outboxRig is an application's database with an outbox table, and an admit to relay to.
type outboxRig struct {
	t        testing.TB
	postgres *harness.Postgres
	db       *pgx.Conn
	api      *client.Client
	env      []string
}

func newOutbox(t testing.TB, postgresArgs ...string) *outboxRig {
	t.Helper()
	node := harness.StartNode(t, harness.Folder(t))
	return newOutboxFor(t, node.Dial(), []string{"ADMIT_ADDR=" + node.Addr()}, postgresArgs...)
}

func newOutboxFor(t testing.TB, api *client.Client, env []string, postgresArgs ...string) *outboxRig {
	t.Helper()
	o := &outboxRig{t: t, api: api, postgres: harness.StartPostgresWith(t, postgresArgs...)}
	o.env = append(env, "ADMIT_OUTBOX_DATABASE="+o.postgres.URL)
	o.db = o.connect()
	o.exec(o.admitctl("outbox", "schema"))
	o.applyPolicy(outboxPolicy)
	return o
}

func (o *outboxRig) applyPolicy(policy string) {
	o.t.Helper()
	file := filepath.Join(harness.Folder(o.t), "policy.yaml")
	o.check(os.WriteFile(file, []byte(policy), 0o600))
	o.admitctl("policy", "apply", file, "--drain", "--timeout", outboxLimit.String()) // a restored node has other pools
}

func (o *outboxRig) check(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *outboxRig) admitctl(args ...string) string {
	o.t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(harness.Binary(o.t, "admitctl"), args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), o.env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		o.t.Fatalf("admitctl %v: %v\n%s", args, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func (o *outboxRig) connect() *pgx.Conn {
	o.t.Helper()
	conn, err := pgx.Connect(background, o.postgres.URL)
	o.check(err)
	o.t.Cleanup(func() { _ = conn.Close(background) })
	return conn
}

func (o *outboxRig) exec(sql string, args ...any) {
	o.t.Helper()
	_, err := o.db.Exec(background, sql, args...)
	o.check(err)
}

// begin runs sql in a transaction that it leaves open.
func (o *outboxRig) begin(sql string) pgx.Tx {
	o.t.Helper()
	tx, err := o.connect().Begin(background)
	o.check(err)
	_, err = tx.Exec(background, sql)
	o.check(err)
	return tx
}

// insert adds entries for the keys PREFIX1 to PREFIXn.
func (o *outboxRig) insert(pool, tenant, prefix string, n int) {
	o.t.Helper()
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key) SELECT $1, $2, $3::text || i FROM generate_series(1, $4::int) i`, pool, tenant, prefix, n)
}

func (o *outboxRig) count(from string) (n int) {
	o.t.Helper()
	o.check(o.db.QueryRow(background, "SELECT count(*) FROM "+from).Scan(&n))
	return n
}

func (o *outboxRig) await(want int, from string) {
	o.t.Helper()
	harness.WaitFor(o.t, outboxLimit, "the expected rows in "+from, func() bool { return o.count(from) == want })
}

func (o *outboxRig) relay(args ...string) harness.Relay {
	o.t.Helper()
	return harness.StartRelay(o.t, o.env, args...)
}

func (o *outboxRig) awaitOutput(r harness.Relay, text string) {
	o.t.Helper()
	harness.WaitFor(o.t, outboxLimit, "the relay to print "+text, func() bool { return strings.Contains(r.Output(), text) })
}

// drain runs a relay to its end and returns its output.
func (o *outboxRig) drain(wantCode int, args ...string) string {
	o.t.Helper()
	r := o.relay(append([]string{"--drain", "--timeout", outboxLimit.String()}, args...)...)
	if code := r.ExitCode(outboxLimit); code != wantCode {
		o.t.Fatalf("the drain exited with %d, want %d:\n%s", code, wantCode, r.Output())
	}
	return r.Output()
}

// entries returns a pool's entries by tenant/key.
func (o *outboxRig) entries(pool string) map[string]*admitv1.Entry {
	o.t.Helper()
	all := make(map[string]*admitv1.Entry)
	for req := (&admitv1.ListEntriesRequest{Pool: pool, PageSize: 1000}); ; {
		var resp *admitv1.ListEntriesResponse
		o.check(o.api.Retry(background, outboxLimit, func(ctx context.Context) (err error) {
			resp, err = o.api.DueWork().ListEntries(ctx, req)
			return err
		}))
		for _, e := range resp.GetEntries() {
			all[e.GetTenant()+"/"+e.GetKey()] = e
		}
		if req.PageToken = resp.GetNextPageToken(); req.PageToken == "" {
			return all
		}
	}
}

// events returns the keys of the application's events in the pool jobs, oldest first.
func (o *outboxRig) events() (keys []string) {
	o.t.Helper()
	o.check(o.api.Retry(background, outboxLimit, func(ctx context.Context) error {
		resp, err := o.api.Events().ListEvents(ctx, &admitv1.ListEventsRequest{Pool: "jobs", Types: []string{"order.*"}, Limit: 1000})
		for _, e := range resp.GetEvents() {
			keys = append(keys, e.GetKey())
		}
		return err
	}))
	return keys
}

// work finishes the entries of the pool jobs until the test ends. The function that it returns
// waits until none is left, and requires that n keys ran and that none was scheduled twice.
func (o *outboxRig) work() (ranOnce func(n int)) {
	var mu sync.Mutex
	firstAttempts := make(map[string]int)
	ctx, cancel := context.WithCancel(background)
	var wg sync.WaitGroup
	wg.Go(func() {
		worker := client.Worker{Client: o.api, Pool: "jobs", Concurrency: 32, Handler: func(_ context.Context, c *client.Claim) error {
			mu.Lock()
			defer mu.Unlock()
			// A claim that was lost with a leader comes back as a later attempt of the same entry.
			firstAttempts[c.Key] += max(2-c.Attempt, 0)
			return nil
		}}
		if err := worker.Run(ctx); err != nil && ctx.Err() == nil {
			o.t.Errorf("worker: %v", err)
		}
	})
	o.t.Cleanup(func() { cancel(); wg.Wait() })
	return func(n int) {
		o.t.Helper()
		harness.WaitFor(o.t, outboxLimit, "the worker to finish", func() bool { return len(o.entries("jobs")) == 0 })
		mu.Lock()
		defer mu.Unlock()
		var repeated []string
		for key, runs := range firstAttempts {
			if runs > 1 {
				repeated = append(repeated, key)
			}
		}
		slices.Sort(repeated)
		if len(firstAttempts) != n || len(repeated) > 0 {
			o.t.Fatalf("%d keys ran, want %d; scheduled twice: %v", len(firstAttempts), n, repeated)
		}
	}
}

const relaySessions = "pg_stat_activity WHERE application_name = 'admit-outbox'"

// crashAfterSend kills a relay after admit has accepted the table's first call and before
// the rows are deleted. Row locks hold the relay at that point.
func (o *outboxRig) crashAfterSend() {
	o.t.Helper()
	locks := o.begin("SELECT FROM admit_outbox FOR UPDATE")
	r := o.relay()
	harness.WaitFor(o.t, outboxLimit, "the relay to block", func() bool {
		return o.count(relaySessions+" AND wait_event_type = 'Lock'") > 0
	})
	r.Kill()
	// Otherwise its DELETE would still commit.
	o.exec("SELECT pg_terminate_backend(pid) FROM " + relaySessions)
	o.await(0, relaySessions)
	o.check(locks.Rollback(background))
}
