package reference

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/admission"
)

// facts are what both hold, one a line, in no order. Numbers that only one of
// them gives out are left out.
type facts []string

func (f *facts) add(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

// state compares what both hold.
func (a *agreement) state() {
	a.seen.Holds(a.n)
	want, got := a.n.facts(), coreFacts(a.rows)
	slices.Sort(want)
	slices.Sort(got)
	for i := range max(len(want), len(got)) {
		if i >= len(want) || i >= len(got) || want[i] != got[i] {
			a.t.Fatalf("state: want\n%s\ngot\n%s", rest(want, got), rest(got, want))
		}
	}
}

// rest are the facts of one that the other lacks.
func rest(of, other facts) (lacking facts) {
	for _, fact := range of {
		if !slices.Contains(other, fact) {
			lacking = append(lacking, fact+"\n")
		}
	}
	return lacking
}

func (n *naive) facts() facts {
	var f facts
	for _, p := range n.permits {
		entry := ""
		if p.entry != nil {
			entry = p.entry.spec.Key
		}
		if p.whole != nil {
			f.add("part %v fence %d of %d entry %q cancelled %v", p.token, p.fence, p.whole.token.Position, entry, p.cancelled)
			continue
		}
		f.add("permit %v fence %d of %s/%s in %s until %d ttl %d cost %d cancelled %v entry %q lock %q job %q counted %v asked %d",
			p.token, p.fence, p.pool.policy.Name, p.tenant, p.lane, p.expires, p.ttl, p.cost, p.cancelled, entry,
			p.lockKey, p.dedupeKey, !p.uncounted, p.asked)
	}
	for _, w := range n.waiters {
		f.add("waiter %v of %s/%s in %s cost %d lock %q job %q request %q rate %v until %d detached %d asked %d",
			w.key, w.pool.policy.Name, w.op.Tenant, w.d.lane, w.op.Cost, w.op.LockKey, w.op.DedupeKey, w.op.RequestID,
			w.op.RateOnly, w.until, w.detached, w.askedAt)
	}
	for _, d := range n.done {
		f.add("done %s/%s %s at %d", d.pool.policy.Name, d.tenant, d.key, d.at)
	}
	for _, e := range n.ended {
		f.add("ended %v of %s/%s at %d", e.token, e.pool.policy.Name, e.tenant, e.at)
	}
	for _, r := range n.requests {
		f.add("request %s/%s %s at %d", r.pool.policy.Name, r.tenant, r.id, r.at)
	}
	for _, p := range n.pools {
		p.facts(&f)
	}
	return f
}

func (p *naivePool) facts(f *facts) {
	for _, l := range p.lanes {
		f.add("lane %s/%s paused %v yielding %v", p.policy.Name, l.name, l.paused, l.yielding)
	}
	for _, k := range p.keys {
		if k.checkAt != 0 {
			f.add("key %s/%s of %s/%s until %d", p.policy.Name, k.name, k.payer, k.value, k.checkAt)
		}
	}
	for _, row := range p.puts {
		f.add("put %s/%s", p.policy.Name, row.ID)
	}
	for _, g := range p.pausedGroups {
		f.add("paused group %s/%s/%s", p.policy.Name, g.tenant, g.name)
	}
	for _, e := range p.entries {
		f.add("entry %s/%s/%s in %s due %d first %d attempts %d unstarted %d throttled %d died %d %d letter %v redriven %v %d history %v",
			p.policy.Name, e.tenant, e.spec.Key, e.lane, e.due, e.first, e.attempts, e.unstarted, e.throttled,
			e.diedAt, e.buriedAt, e.letter, e.redriven, e.cameDue, e.history)
	}
	for _, t := range p.tenants {
		if !t.known {
			continue
		}
		f.add("tenant %s/%s paused %v spare %v", p.policy.Name, t.id, t.paused, t.spare)
	}
}

func coreFacts(rows []admission.Row) facts {
	var f facts
	tenants := make(map[uint64]admission.TenantRow)
	for _, row := range rows {
		switch r := row.(type) {
		case admission.PoolRow:
			for _, l := range r.Lanes {
				f.add("lane %s/%s paused %v yielding %v", r.Name, l.Name, l.Paused, l.Yielding)
			}
		case admission.KeyRow:
			f.add("key %s/%s of %s/%s until %d", r.Pool, r.Bucket, r.Tenant, r.Value, r.CheckAt)
		case admission.PutRow:
			f.add("put %s/%s", r.Pool, r.Tenant.ID)
		case admission.TenantRow:
			tenants[r.Num] = r
			f.add("tenant %s/%s paused %v spare %v", r.Pool, r.ID, r.Paused, r.Spare)
		case admission.PausedGroupRow:
			f.add("paused group %s/%s/%s", tenants[r.Tenant].Pool, tenants[r.Tenant].ID, r.Group)
		case admission.JobRow:
			t := tenants[r.Tenant]
			f.add("entry %s/%s/%s in %s due %d first %d attempts %d unstarted %d throttled %d died %d %d letter %v redriven %v %d history %v",
				t.Pool, t.ID, r.Key, r.Lane, r.Due, r.First, r.Attempts, r.Unstarted, r.Throttled,
				r.DiedAt, r.BuriedAt, r.Letter != 0, r.Redriven, r.CameDue, r.History)
		case admission.PermitRow:
			t := tenants[r.Tenant]
			f.add("permit %v fence %d of %s/%s in %s until %d ttl %d cost %d cancelled %v entry %q lock %q job %q counted %v asked %d",
				r.Token, r.Fence, t.Pool, t.ID, r.Lane, r.Expires, r.TTL, r.Cost, r.Cancelled, r.Entry,
				r.LockKey, r.DedupeKey, !r.Uncounted, r.Wanted)
		case admission.PartRow:
			f.add("part %v fence %d of %d entry %q cancelled %v", r.Token, r.Fence, r.Permit, r.Entry, r.Cancelled)
		case admission.WaiterRow:
			t := tenants[r.Tenant]
			f.add("waiter %v of %s/%s in %s cost %d lock %q job %q request %q rate %v until %d detached %d asked %d",
				r.Key, t.Pool, t.ID, r.Lane, r.Cost, r.LockKey, r.DedupeKey, r.RequestID,
				r.RateOnly, r.Until, r.DetachedUntil, r.AskedAt)
		case admission.DoneRow:
			f.add("done %s/%s %s at %d", r.Pool, r.Tenant, r.Key, r.At)
		case admission.EndedRow:
			f.add("ended %v of %s/%s at %d", r.Token, r.Pool, r.Tenant, r.At)
		case admission.RequestRow:
			f.add("request %s/%s %s at %d", r.Pool, r.Tenant, r.ID, r.At)
		}
	}
	return f
}
