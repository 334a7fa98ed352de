// Command driver is the conformance driver for the Go client. See ../README.md.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

type command struct {
	Op, ID, Outcome, Type, Consumer string
	TTL, Wait, At, Concurrency      int
	From                            uint64
	FailOpen                        bool `json:"fail_open"`
	Timeout                         int
	Hold, Dedupe                    bool
	Count, Tenants                  int
	Pool, Meter, Key                string
	Rerun                           *bool
}

var (
	errFailed = errors.New("failed")
	throttled = client.Throttled{RetryAfter: 10 * time.Minute}
	errAgain  = errors.New("again")
	nextRun   = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	outcomes  = map[string]error{
		"done": nil, "failed": errFailed, "throttled": throttled, "grouped": errors.Join(errFailed, client.Dead{}, throttled),
		"snoozed": client.Snooze{Delay: time.Hour}, "snoozed_until": client.Snooze{Until: nextRun}, "again": errAgain,
		"nothing":  errors.Join(client.ErrNothingFound, client.ErrNothingFound),
		"refunded": client.Snooze{Delay: time.Hour, Refund: true}, "returns_snooze": client.Snooze{Delay: time.Hour}, "returns_error": errFailed,
	}
)

type driver struct {
	client  *client.Client
	pool    string
	inboxes sync.Map
	permits sync.Map
	web     web
}

func main() {
	var opts []client.Option
	if os.Getenv("DRIVER_UNARY") != "" {
		opts = append(opts, client.WithoutSession())
	}
	c, err := client.DialEnv(opts...)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if len(os.Args) > 3 {
		log.Print(runNeighbours(c, os.Args[2], os.Args[3]))
		return
	}
	if len(os.Args) > 2 {
		runWorker(c, os.Args[1], os.Args[2])
		return
	}
	d := &driver{client: c, pool: os.Args[1]}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	for in := json.NewDecoder(os.Stdin); ; {
		var cmd command
		switch err := in.Decode(&cmd); {
		case err != nil:
			return
		case cmd.Op == "finish":
			d.inbox(cmd.ID) <- outcomes[cmd.Outcome]
		case cmd.Op == "middleware":
			d.useMiddleware(cmd)
		case cmd.Op == "request":
			go func() { fmt.Println(cmd.ID, d.request(cmd)) }()
		case cmd.Op == "stats":
			go func() { fmt.Println(cmd.ID, d.stats(cmd)) }()
		case cmd.Op == "stop":
			stop()
			fmt.Println("stopping")
		default:
			go func() { fmt.Println(cmd.ID, describe(d.run(ctx, cmd))) }()
		}
	}
}

func (d *driver) run(ctx context.Context, cmd command) error {
	ttl := time.Duration(cmd.TTL) * time.Second
	work := client.Work{Pool: d.pool, Tenant: "acme", MaxWait: time.Duration(cmd.Wait) * time.Second}
	worker := client.Worker{Client: d.client, Pool: d.pool, TTL: ttl, Concurrency: cmd.Concurrency}
	switch cmd.Op {
	case "take":
		if cmd.Key != "" {
			work.Keys = &client.Keys{cmd.Key: "ann"}
		}
		return d.client.Take(ctx, work)
	case "permit":
		work.TTL, work.DedupeKey = ttl, cmd.ID
		return d.client.TryDo(ctx, work, func(ctx context.Context, p *client.Permit) error {
			d.permits.Store(cmd.ID, p)
			return d.job(ctx, cmd.ID)
		})
	case "reserve":
		work.WorkerID, work.Cost, work.Costs = cmd.ID, 800, &client.Amounts{"output": 600}
		work.CostIfLost, work.CostsIfLost = 50, &client.Amounts{"output": 30}
		return d.client.TryDo(ctx, work, func(ctx context.Context, _ *client.Permit) error { return d.job(ctx, cmd.ID) })
	case "cost":
		p, _ := d.permits.Load(cmd.ID)
		p.(*client.Permit).SetActualCost(int64(cmd.Count))
		return nil
	case "meter":
		p, _ := d.permits.Load(cmd.ID)
		costs := client.Amounts{}
		if cmd.Meter != "" {
			costs[cmd.Meter] = int64(cmd.Count)
		}
		p.(*client.Permit).SetActualCosts(costs)
		return nil
	case "burst":
		return d.burst(ctx, cmd)
	case "schedule":
		_, err := d.client.Schedule(ctx, &admitv1.ScheduleRequest{Pool: d.pool, Entries: []*admitv1.EntrySpec{{
			Tenant: "acme", Key: cmd.ID, Rerun: cmd.Rerun, Due: &admitv1.EntrySpec_DueAt{DueAt: timestamppb.New(time.Unix(int64(cmd.At), 0))},
		}}})
		return err
	case "bulk":
		req := &admitv1.ScheduleRequest{Pool: d.pool}
		for i := range cmd.Count {
			req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: "acme", Key: fmt.Sprint(cmd.ID, i)})
		}
		_, err := d.client.Schedule(ctx, req)
		return err
	case "run_now":
		running, err := d.client.RunNow(ctx, d.pool, "acme", cmd.ID)
		if err == nil {
			fmt.Println(cmd.ID, map[bool]string{false: "QUEUED", true: "RUNNING"}[running])
		}
		return err
	case "publish":
		_, err := d.client.Publish(ctx, &admitv1.PublishRequest{Pool: d.pool, Events: []*admitv1.EventSpec{{Type: cmd.Type, Tenant: "acme", Key: cmd.ID}}})
		return err
	case "watch":
		return d.watch(ctx, client.Watch{Pool: d.pool, Tenant: "acme", Types: []string{cmd.Type}, FromOffset: cmd.From, Consumer: cmd.Consumer})
	case "delete":
		_, err := d.client.DeleteTenant(ctx, d.pool, "acme", client.DeleteOptions{})
		return err
	case "fan_out":
		worker.Handler = func(ctx context.Context, _ *client.Claim) error {
			_, err := d.client.Schedule(ctx, &admitv1.ScheduleRequest{Pool: d.pool, Entries: []*admitv1.EntrySpec{
				{Tenant: "globex", Key: cmd.ID, Dedupe: cmd.Dedupe, Due: &admitv1.EntrySpec_DueAt{DueAt: timestamppb.New(nextRun)}},
				{Tenant: "globex", Key: "bad", Category: "typo"},
			}})
			return err
		}
	case "work":
		worker.Handler = func(ctx context.Context, c *client.Claim) error { return d.handle(ctx, c) }
	case "batch":
		worker.BatchHandler = func(ctx context.Context, batch []*client.Claim) error { return d.handle(ctx, batch...) }
	case "calls":
		worker.BatchSize = 3
		worker.BatchHandler = func(ctx context.Context, batch []*client.Claim) error {
			for _, job := range batch {
				if job.Tenant == "acme" {
					job.Fail(client.Dead{})
				}
			}
			return d.handle(ctx, batch...)
		}
	}
	return worker.Run(ctx)
}

func (d *driver) burst(ctx context.Context, cmd command) (first error) {
	results := make(chan error, cmd.Count)
	for i := range cmd.Count {
		go func() {
			work := client.Work{Pool: cmp.Or(cmd.Pool, d.pool), Tenant: fmt.Sprint(cmd.ID, "-", i%cmd.Tenants)}
			results <- d.client.Do(ctx, work, func(context.Context, *client.Permit) error {
				time.Sleep(time.Millisecond)
				return nil
			})
		}()
	}
	for range cmd.Count {
		first = cmp.Or(first, <-results)
	}
	return first
}

func (d *driver) watch(ctx context.Context, w client.Watch) error {
	for e, err := range d.client.WatchEvents(ctx, w) {
		if err != nil {
			return err
		}
		if err := d.job(context.WithoutCancel(ctx), fmt.Sprintf("%s@%d", e.GetKey(), e.GetOffset())); err != nil {
			return err
		}
	}
	return nil
}

func (d *driver) handle(ctx context.Context, claims ...*client.Claim) error {
	err := d.job(ctx, jobName(claims...))
	if !errors.Is(err, errAgain) {
		return err
	}
	for _, c := range claims {
		c.SetNextRun(nextRun)
	}
	return nil
}

func (d *driver) job(ctx context.Context, name string) error {
	fmt.Println(name, "started")
	defer context.AfterFunc(ctx, func() { fmt.Println(name, "interrupted") })()
	return <-d.inbox(name)
}

func (d *driver) inbox(name string) chan error {
	inbox, _ := d.inboxes.LoadOrStore(name, make(chan error, 1))
	return inbox.(chan error)
}

func jobName(claims ...*client.Claim) string {
	var names []string
	for _, c := range claims {
		names = append(names, fmt.Sprintf("%s#%d", c.Key, c.Attempt))
	}
	slices.Sort(names)
	return strings.Join(names, "+")
}

func describe(err error) string {
	var shed *client.ShedError
	var refused *client.ScheduleError
	var expired *client.EventsExpiredError
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &shed):
		wait, _ := shed.RetryAfter()
		reason := strings.TrimPrefix(shed.Shed.GetReason().String(), "REASON_")
		return fmt.Sprintf("shed %s limit=%s retry=%.0fh lanes=%d", reason, shed.Shed.GetBlocking()[0].GetName(), wait.Hours(), len(shed.Shedding.GetLanes()))
	case errors.As(err, &refused):
		var statuses []string
		for _, r := range refused.Results {
			statuses = append(statuses, strings.TrimPrefix(r.GetStatus().String(), "STATUS_"))
		}
		return strings.Join(statuses, " ") + ": " + err.Error()
	case errors.As(err, &expired):
		return fmt.Sprintf("expired offset=%d first=%d", expired.Offset, expired.FirstOffset)
	case errors.Is(err, client.ErrPermitLost):
		return "lost"
	case errors.As(err, new(client.Throttled)):
		return "throttled"
	case errors.Is(err, errFailed):
		return "failed"
	case status.Code(err) == codes.InvalidArgument:
		return "invalid"
	default:
		return "error " + err.Error()
	}
}
