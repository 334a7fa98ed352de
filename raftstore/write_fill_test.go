package raftstore

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// pushIn queues one call of operations in a flow.
func pushIn(t *testing.T, q *queue, flow flowKey, ops ...admission.Op) *call {
	c := callFor(t, t.Context(), ops...)
	for i := range c.items {
		c.items[i].flow = flow
	}
	if err := q.push(c); err != nil {
		t.Fatal(err)
	}
	return c
}

func rowsOf(items []*item) (rows int) {
	for _, it := range items {
		rows += it.rows
	}
	return rows
}

func scheduleOf(jobs int) admission.Op {
	return &admission.Schedule{Jobs: make([]admission.JobSpec, jobs)}
}

func TestTurnsGoByPoolThenLaneThenTenant(t *testing.T) {
	var r ring
	var tree occupancy
	for _, name := range strings.Fields("ax1 ax1 ax2 ax3 ay1 ay1 bx1 bx1 bx1") {
		flow := flowKey{name[:1], name[1:2], name[2:]}
		r.push(&item{call: new(call), flow: flow, occupant: tree.of(flow)})
	}
	var got []string
	for r.peek() != nil {
		f := r.pop().flow
		got = append(got, f.pool+f.lane+f.tenant)
	}
	if want := strings.Fields("ax1 bx1 ay1 bx1 ax2 bx1 ay1 ax3 ax1"); !slices.Equal(got, want) || len(r.branches) > 0 {
		t.Errorf("order %v with %d branches left, want %v", got, len(r.branches), want)
	}
}

// loopingCallers each call again as soon as they are answered.
type loopingCallers struct {
	callers int
	tenant  func(caller int) int
	ops     []admission.Op
}

// start runs the flood for two seconds, and returns a function that commits one more log entry.
func (f loopingCallers) start(t *testing.T, q *queue) (commit func() []*item) {
	last := map[*item]int{}
	ask := func(caller int) {
		c := pushIn(t, q, flowKey{"flood", "bulk", fmt.Sprint(f.tenant(caller))}, f.ops...)
		last[&c.items[len(c.items)-1]] = caller
	}
	for i := range f.callers {
		ask(i)
	}
	commit = func() []*item {
		items := q.fill(noon)
		q.took(time.Millisecond + time.Duration(rowsOf(items))*25*time.Microsecond)
		for _, it := range items {
			if caller, ok := last[it]; ok {
				delete(last, it)
				ask(caller)
			}
		}
		return items
	}
	for q.occupancy.now < 2*time.Second {
		commit()
	}
	return commit
}

func TestALightCallJoinsTheNextEntryWhichIsShort(t *testing.T) {
	one, own := func(int) int { return 0 }, func(i int) int { return i }
	acquire := []admission.Op{acquireOp("")}
	for name, flood := range map[string]loopingCallers{
		"one tenant":   {3000, one, acquire},
		"many tenants": {3000, own, acquire},
		"releases":     {3000, own, []admission.Op{releaseOp()}},
		"batches":      {40, own, slices.Repeat(acquire, 64)},
		"schedules":    {8, own, []admission.Op{scheduleOf(4 * partEntries)}},
	} {
		var q queue
		commit := flood.start(t, &q)
		for _, flow := range []flowKey{{"quiet", "bulk", "0"}, {"flood", "urgent", "0"}, {"flood", "bulk", "quiet"}} {
			if queued, rows := q.rows(), rowsOf(commit()); rows != min(queued, maxEntryRows) {
				t.Errorf("%s: %d rows without a light caller, want a full entry", name, rows)
			}
			for i, op := range []admission.Op{acquireOp(""), scheduleOf(1), releaseOp(), acquireOp("")} {
				c := pushIn(t, &q, flow, op)
				items := commit()
				if !slices.Contains(items, &c.items[0]) || len(items) == 1 || i == 3 && rowsOf(items) > partEntries+1 {
					t.Errorf("%s: %T of %v is at %d in an entry of %d rows", name, op, flow, slices.Index(items, &c.items[0]), rowsOf(items))
				}
			}
			for end := q.occupancy.now + lightCallersStay; q.occupancy.now < end; {
				commit()
			}
		}
	}
}

func TestEqualCallersKeepFullEntries(t *testing.T) {
	for _, tenants := range []int{1, 100, 1000, 100_000} {
		var q queue
		random := rand.New(rand.NewPCG(1, 1))
		commit := loopingCallers{256, func(int) int { return random.IntN(tenants) }, []admission.Op{acquireOp("")}}.start(t, &q)
		for range 100 {
			if rows := rowsOf(commit()); rows != 256 {
				t.Fatalf("%d tenants: an entry has %d of 256 callers", tenants, rows)
			}
		}
		q.fill(noon)
		q.fill(noon)
		if q.took(time.Minute); len(q.occupancy.root.children) > 0 {
			t.Errorf("%d tenants: %d pools are left", tenants, len(q.occupancy.root.children))
		}
	}
}

func TestShortEntriesGrowWithTheOverheadOfACommit(t *testing.T) {
	var s shortEntries
	for _, step := range []struct {
		what             string
		overhead, perRow time.Duration
		want             int
	}{
		{"a slow disk", time.Second, 0, mostShort},
		{"a faster disk", 100 * timePerRow, 0, 100},
		{"a busy machine", 0, 2 * timePerRow, 2 * leastShort},
		{"a fast machine", 0, 0, leastShort},
	} {
		for range 1000 {
			s.lightCame = true
			rows, _ := s.begin()
			s.end(rows, step.overhead+time.Duration(rows)*step.perRow)
		}
		if got := s.rows(); got != step.want {
			t.Errorf("%s: %d rows, want %d", step.what, got, step.want)
		}
	}
}

func TestNoClassStarves(t *testing.T) {
	var q queue
	for _, op := range []admission.Op{releaseOp(), acquireOp(""), scheduleOf(1)} {
		pushIn(t, &q, flowKey{}, slices.Repeat([]admission.Op{op}, 2*maxEntryRows)...)
	}
	got := order(q.fill(noon))
	if l, g, s := strings.Count(got, "leases"), strings.Count(got, "grants"), strings.Count(got, "schedules"); g != leastShort/3 || s != g || l != maxEntryRows-g-s {
		t.Errorf("an entry of %d leases, %d grants and %d schedules", l, g, s)
	}
}

func TestALightCallPassesNeitherADetachNorItsOwnFlow(t *testing.T) {
	var q queue
	first := mustPush(t, &q, acquireOp("quiet"))
	var detach *call
	for range maxEntryRows + 1 {
		mustPush(t, &q, acquireOp("noisy"))
		detach = mustPush(t, &q, admission.Detach{})
	}
	second, other := mustPush(t, &q, acquireOp("quiet")), mustPush(t, &q, acquireOp("other"))
	items := append(q.fill(noon), q.fill(noon)...)
	var places []int
	for _, c := range []*call{detach, other, first, second} {
		places = append(places, slices.Index(items, &c.items[0]))
	}
	if places[0] < 0 || !slices.IsSorted(places) {
		t.Errorf("the calls are at %v", places)
	}
}

func TestFlowsHaveTheLaneAndOwnerFromTheState(t *testing.T) {
	st := admission.NewAt(admission.LatestLevel())
	acquire := &admission.Acquire{Pool: "mail", Tenant: "acme", Category: "otp", Cost: 1}
	results := st.Apply(admission.Entry{Index: 1, Ops: []admission.Op{admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "mail", Lanes: []admission.LanePolicy{{Name: "urgent"}, {Name: "bulk"}}, Categories: map[string]string{"otp": "urgent"},
	}}}}, acquire}})
	token := results[1].(*admission.AcquireResult).Decision.Permit.Token
	jobs := make([]admission.JobSpec, 2*partEntries)
	jobs[0] = admission.JobSpec{Tenant: "acme", Category: "otp"}
	c := callFor(t, t.Context(), acquire, &admission.Release{Token: token}, &admission.Renew{Tokens: []admission.Token{token}},
		&admission.Take{Pool: "mail", Parts: []admission.TakePart{{Tenant: "acme", Category: "otp"}}},
		&admission.NextDue{Pool: "mail", Tenant: "acme", Lanes: []string{"urgent"}}, &admission.Schedule{Pool: "mail", Jobs: jobs})
	(&term{s: &Store{fsm: &fsm{st: st}}}).resolveFlows(c)
	for _, it := range c.items {
		if want := (flowKey{"mail", "urgent", "acme"}); it.flow != want {
			t.Errorf("%T is in %v, want %v", it.request, it.flow, want)
		}
	}
}
