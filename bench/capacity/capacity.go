// Package capacity measures how many queued jobs fit in a GiB, for admit and for BullMQ on Redis.
package capacity

import (
	"context"
	"fmt"
	"os"
	"strings"
	"uuid"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Memory is what each system is given, in bytes.
const Memory = 1 << 30

// Policy has the lanes of docs/guides/campaigns.md. A job without a category is in the lowest.
const Policy = `pools:
- name: email
  max_active: 10
  lanes: [{name: urgent}, {name: bulk}]
  categories: {login-code: urgent, newsletter: bulk}
`

// peerJobs is just below a power of two, where Redis's table of keys has the least unused room.
const peerJobs = 250_000

// load is one tenant's jobs, numbered from 0.
type load struct {
	name string
	job  func(i int) *admitv1.EntrySpec
}

var loads = []load{
	{"a campaign's jobs", func(i int) *admitv1.EntrySpec {
		return &admitv1.EntrySpec{Tenant: "acme", Key: fmt.Sprint("june/", i+1), Category: "newsletter", Group: "june", Route: "june", Dedupe: true}
	}},
	{"jobs with UUIDs", func(int) *admitv1.EntrySpec { return &admitv1.EntrySpec{Tenant: "acme", Key: uuid.NewV4().String()} }},
}

// Measure gives each load to both systems. The node must have Memory and Policy.
func Measure(ctx context.Context, p *run.Plan, a *admitd.Admit, r *redis.Redis, b *BullMQ) (facts []result.Fact, err error) {
	for _, l := range loads {
		if err := startEmpty(ctx, p, a, r); err != nil {
			return facts, err
		}
		accepted, err := fill(ctx, a.Target(), l)
		if err != nil {
			return facts, err
		}
		peak, err := machine.PeakResident(a.Processes())
		if err != nil {
			return facts, err
		}
		p.Say("%s: admit accepted %d", l.name, accepted)
		grown, err := b.add(ctx, r.Addr(), l, peerJobs)
		if err != nil {
			return facts, err
		}
		note := func(what string, value float64, unit string) {
			facts = append(facts, result.Fact{What: l.name + ": " + what, Rounds: []float64{value}, Unit: unit})
		}
		note("**admit** accepts from one tenant", float64(accepted), "")
		note("admit's peak resident memory until then", float64(peak>>20), "MiB")
		note("**BullMQ** would hold", Memory*peerJobs/(grown.Resident+grown.Copied), "")
		note("Redis's resident memory per job", grown.Resident/peerJobs, "bytes")
		note("copied during its save, per job", grown.Copied/peerJobs, "bytes")
	}
	return facts, nil
}

// startEmpty replaces the servers with new ones, because a process keeps memory that it has used.
func startEmpty(ctx context.Context, p *run.Plan, systems ...system.System) error {
	for _, s := range systems {
		dir, err := os.MkdirTemp(p.Dir, "capacity-")
		if err != nil {
			return fmt.Errorf("make a directory: %w", err)
		}
		if err := s.Stop(); err != nil {
			return err
		}
		if err := s.Start(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

// fill schedules jobs until one is refused for lack of memory, and returns how many came before it.
func fill(ctx context.Context, addr string, l load) (accepted int, err error) {
	conn, err := system.Dial(addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	api := admitv1.NewDueWorkServiceClient(conn)
	for {
		req := &admitv1.ScheduleRequest{Pool: "email"}
		for i := range 1000 {
			req.Entries = append(req.Entries, l.job(accepted+i))
		}
		resp, err := api.Schedule(ctx, req)
		if err != nil {
			return accepted, fmt.Errorf("schedule: %w", err)
		}
		for _, r := range resp.GetResults() {
			switch {
			case r.GetStatus() == admitv1.ScheduleResult_STATUS_SCHEDULED:
				accepted++
			case strings.Contains(r.String(), "short of memory"):
				return accepted, nil
			default:
				return accepted, fmt.Errorf("job %d was refused, but not for memory: %v", accepted+1, r)
			}
		}
	}
}
