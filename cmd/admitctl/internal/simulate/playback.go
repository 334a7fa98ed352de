package simulate

import (
	"fmt"
	"maps"
	"slices"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
)

// playback feeds recorded requests into a run. Each becomes a job with its own costs, duration and caller, and
// that caller does not retry. Only the next arrival is scheduled, so a long recording adds no timers.
type playback struct {
	*Replay
	ledger  *ledger
	callers *fleet
	// sources is parallel to Traffic.Sources.
	sources []*source
	// first is when the first request arrives, and unfinished counts the requests that have yet to end.
	first      admission.Instant
	unfinished int
	// foreign are the recorded meters that no bucket has. The engine would reject them, unless the usage
	// ledger records them.
	foreign   []string
	overrides []admission.TenantPolicy
	// overlong counts the requests that last longer than max_hold.
	overlong int
	// gateway is nil unless the requests have descriptors.
	gateway *gateway
}

func newPlayback(r *run, rp *Replay) *playback {
	l := r.ledger(rp.Pool)
	// These callers never crash, so they can use a long TTL, which avoids renewals.
	workers := &Workers{Name: "recorded", TTL: maxSpan, Pool: rp.Pool, kind: workWait, MaxWait: rp.MaxWait, Drop: true}
	p := &playback{Replay: rp, ledger: l, callers: newFleet(r, workers), first: admission.Instant(rp.start().Sub(r.w.Start)), unfinished: rp.Traffic.Len()}
	p.foreign = slices.DeleteFunc(slices.Clone(rp.Traffic.Meters), func(meter string) bool {
		return slices.ContainsFunc(l.policy.Buckets, func(b admission.BucketPolicy) bool { return b.Meter == meter })
	})
	if rp.Traffic.HasDescriptors() {
		p.gateway = newGateway(l)
	}
	p.overrides, _ = rp.overridesFor(l.policy)
	for _, t := range p.overrides {
		l.override(t)
	}
	streams, work := map[recording.Source]*Stream{}, newRand(r.w.Seed, workers.Name)
	for _, s := range rp.Traffic.Sources {
		kind := recording.Source{File: s.File}
		if l.policy.Categories[s.Category] != "" {
			kind.Category = s.Category
		}
		if streams[kind] == nil {
			streams[kind] = &Stream{Name: rp.streamName(s.File), Pool: rp.Pool, Category: kind.Category, Cost: 1, ActualCost: admission.Absent, by: workers}
		}
		src := l.addSource(streams[kind], s.Tenant)
		src.fleet, src.work = p.callers, work
		p.sources = append(p.sources, src)
	}
	r.sources = append(r.sources, p.sources...)
	return p
}

// begin sets the runtime overrides, and schedules the first arrival.
func (p *playback) begin() error {
	r := p.ledger.run
	for _, t := range p.overrides {
		res := r.log(&admission.PutTenants{Pool: p.Pool, Rows: []admission.TenantPut{{Tenant: t}}})[0].(*admission.PutTenantsResult)
		if res.Err != nil {
			return fmt.Errorf("the settings of tenant %s do not fit %s: %w", t.ID, r.w.about.Policy, res.Err)
		}
	}
	p.schedule(0)
	return nil
}

func (p *playback) schedule(i int) {
	if i == p.Traffic.Len() {
		return
	}
	request := p.Traffic.Request(i)
	p.ledger.run.events.Add(p.first.Add(request.At), func() {
		p.arrive(&request)
		p.schedule(i + 1)
	})
}

func (p *playback) arrive(request *recording.Request) {
	r := p.ledger.run
	request.Costs, request.ActualCosts = p.withoutForeign(request.Costs), p.withoutForeign(request.ActualCosts)
	j := &job{source: p.sources[request.Source], recorded: request, keys: request.Keys, since: r.now, asked: true, worker: &worker{fleet: p.callers}}
	if p.gateway != nil {
		request.Duration = admission.Absent
		p.gateway.decide(j)
		return
	}
	if most := p.ledger.policy.MaxHold; most > 0 && request.Duration > most {
		p.overlong++
	}
	r.arrived(j)
	p.callers.ask(j)
}

func (p *playback) withoutForeign(costs admission.Amounts) admission.Amounts {
	if costs == "" || len(p.foreign) == 0 {
		return costs
	}
	kept := costs.Map()
	maps.DeleteFunc(kept, func(meter string, _ int64) bool { return slices.Contains(p.foreign, meter) })
	return admission.NewAmounts(kept)
}

// unappliedRules says why none of the pool's gateway rules decided a request, or returns "". Such a replay says nothing
// about the gateway. p may be nil.
func (p *playback) unappliedRules() string {
	switch {
	case p == nil || len(p.ledger.policy.Envoy) == 0:
		return ""
	case p.gateway == nil:
		return "one without them; pass --descriptors"
	case len(p.gateway.matched) == 0:
		return "no request that matches one; correct --descriptors"
	}
	return ""
}

func (p *playback) report() *ReplayReport {
	about := *p.ledger.run.w.about
	if p.overlong > 0 {
		about.Notes = append([]string{fmt.Sprintf("The pool's max_hold would cut %d of the requests short.", p.overlong)}, about.Notes...)
	}
	if p.gateway != nil {
		about.Notes = append(p.gateway.doubts(), about.Notes...)
	}
	return &about
}
