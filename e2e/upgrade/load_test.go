package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/e2e/judge"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// nginx allows exactly what testdata/policy.yaml can admit: the refill rate, and a
	// burst of capacity plus max_active.
	providerRate, providerBurst = 50, 10 + 10
	// backlog keeps work queued, so that the bucket is what holds the workers back.
	backlog = 200
)

// load is producers, and workers that send each job to nginx. The release's SDKs, sidecar and admitctl do both. The
// test itself adds a producer that keeps the backlog, and a worker with the current Go SDK.
type load struct {
	*cluster
	provider                   *harness.NGINX
	clients                    []releasedClient
	stopProducer, stopGoWorker func()
	// The jobs by path at the provider. Only the producer uses these until it stops.
	submitted    map[string]time.Time
	acknowledged map[string]bool
}

func startLoad(c *cluster) *load {
	c.t.Helper()
	l := &load{
		cluster: c, submitted: map[string]time.Time{}, acknowledged: map[string]bool{},
		provider: harness.StartNGINX(c.t, filepath.Join(c.dir, "nginx"), providerRate, providerBurst),
	}
	l.clients = c.startReleasedClients(l.provider.Addr)
	l.stopGoWorker = l.background(func(ctx context.Context) {
		w := &client.Worker{Client: c.api, Pool: "email", Concurrency: 2, Handler: l.send}
		if err := w.Run(ctx); err != nil {
			c.t.Errorf("Go worker: %v", err)
		}
	})
	l.stopProducer = l.background(l.produce)
	l.awaitProgress()
	return l
}

func (l *load) background(run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	l.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

func (l *load) send(_ context.Context, claim *client.Claim) error {
	resp, err := http.Head("http://" + l.provider.Addr + "/" + claim.Tenant + "/" + claim.Key)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// produce refills the backlog through each node in turn. It has no request IDs, so it never
// retries: that could schedule a finished job again.
func (l *load) produce(ctx context.Context) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for round := 0; ctx.Err() == nil; round++ {
		<-tick.C
		if health, err := poolHealth(l.t, l.api, "email"); err != nil || health.GetEntries() >= backlog {
			continue
		}
		req := &admitv1.ScheduleRequest{Pool: "email"}
		for i := range 20 {
			req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: fmt.Sprintf("tenant-%d", i%4), Key: fmt.Sprintf("%d-%d", round, i)})
		}
		_, err := admitv1.NewDueWorkServiceClient(l.conns[round%len(l.conns)]).Schedule(l.t.Context(), req)
		for _, e := range req.Entries {
			path := "/" + e.Tenant + "/" + e.Key
			l.submitted[path], l.acknowledged[path] = time.Now(), err == nil
		}
	}
}

// awaitProgress waits for more sends than the permits already granted account for, and for each of the release's
// clients to schedule and send more.
func (l *load) awaitProgress() {
	l.t.Helper()
	awaitClients(l.t, l.clients)
	want := len(l.provider.Requests()) + 3*providerBurst
	harness.WaitFor(l.t, timeout, "the workers to send more", func() bool { return len(l.provider.Requests()) >= want })
}

// finish drains the queue and checks nginx's access log: every acknowledged job was
// sent exactly once, and every other job at most once.
func (l *load) finish() {
	l.t.Helper()
	l.stopProducer()
	for _, c := range l.clients {
		c.Stop(timeout)
		scheduled := c.printed("scheduled")
		for _, path := range scheduled {
			l.submitted[path], l.acknowledged[path] = time.Now(), true
		}
		harness.Figure(l.t, "the release's %s client scheduled %d jobs and sent %d", c.name, len(scheduled), len(c.printed("sent")))
	}
	harness.WaitFor(l.t, timeout, "the queue to drain", func() bool {
		health, err := poolHealth(l.t, l.api, "email")
		if health.GetDead() > 0 {
			l.t.Fatalf("jobs failed:\n%s", l.mustAdmitctl(l.current, "dead", "list", "email"))
		}
		return err == nil && health.GetEntries() == 0
	})
	l.stopGoWorker()
	l.provider.Stop()
	s := judge.TallySends(l.provider.Requests(), l.submitted)
	lost := slices.DeleteFunc(s.Lost, func(path string) bool { return !l.acknowledged[path] })
	harness.Figure(l.t, "%d sent, %d lost, %d doubled, %d responses of 429", len(s.Sent), len(lost), len(s.Doubled), s.Refused)
	if len(lost)+len(s.Doubled)+len(s.Strange)+s.Refused+s.Failed > 0 {
		l.t.Errorf("lost %v, doubled %v, never scheduled %v, %d responses of 429, %d other failures; want none",
			lost, s.Doubled, s.Strange, s.Refused, s.Failed)
	}
}
