package admission_test

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
)

// Each history has stray steps of moves, and ends with a whole move amid other operations.
func TestMovesInAnyHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &moveRun{T: t, g: history.New(t, history.All&^(history.EarlierLevels|history.ManyBuckets)), s: admission.New()}
		r.apply(r.g.First(r.g.Policy(t)))
		r.play(rapid.IntRange(10, 40).Draw(t, "before"))
		pool := rapid.SampledFrom(history.Pools).Draw(t, "pool")
		r.do(&admission.MovePool{Pool: pool, Phase: admission.MovePaused, To: "new:7420"})
		r.play(3)
		if phaseOf(r.s, pool) != admission.MovePaused {
			return
		}
		var releases []admission.Op
		for row := range r.s.Snapshot().Rows() {
			if token, ok := field(row, "Token").(admission.Token); ok {
				if owner, _, lane := r.s.PermitOwner(token); owner == pool && lane != "" {
					releases = append(releases, &admission.Release{Token: token, Outcome: admission.OutcomeFailed})
				}
			}
		}
		r.do(releases...)
		r.do(&admission.MovePool{Pool: pool, Phase: admission.MoveSealed})
		moved := r.extract(pool)
		r.do(&admission.MovePool{Pool: pool, Phase: admission.MoveDeleting})
		r.play(5)
		for row := range r.s.Snapshot().Rows() {
			if phaseOf(r.s, pool) != admission.NotMoving && (field(row, "Pool") == pool || field(row, "Name") == pool) {
				t.Fatalf("the old cluster still has %T %+v", row, row)
			}
		}
		r.s = moved
		r.play(5)
	})
}

type moveRun struct {
	*rapid.T
	g *history.Generator
	s *admission.State
}

func (r *moveRun) play(entries int) {
	for range entries {
		r.apply(r.g.Next(r.T, r.s, 6))
	}
}

func (r *moveRun) do(ops ...admission.Op) {
	at, wall := r.s.Now()
	r.apply(admission.Entry{Index: r.s.Index() + 1, T: at, W: wall, Ops: ops})
}

// apply checks that a restored state does the same, that a paused pool gains no permit unless a job may need it,
// and that a sealed one refuses everything.
func (r *moveRun) apply(e admission.Entry) {
	replica := restore(r.T, r.s)
	results := r.s.Apply(e)
	r.g.Observe(r.s, e, results)
	admission.Check(r, r.s)
	if !reflect.DeepEqual(replica.Apply(e), results) {
		r.Fatalf("the replica differs after entry %d", e.Index)
	}
	admission.SameRows(r, r.s, replica)
	for row := range r.s.Snapshot().Rows() {
		if token, ok := field(row, "Token").(admission.Token); ok {
			pool, _, lane := r.s.PermitOwner(token)
			if lane == "" {
				continue
			}
			forRunningJob := field(row, "Entry") == "" && len(r.s.Snapshot().RunningJobs(pool)) > 0
			if phase := phaseOf(r.s, pool); phase > admission.MovePaused || phase == admission.MovePaused && token.Index == e.Index && !forRunningJob {
				r.Fatalf("in phase %d, pool %s has %+v", phase, pool, row)
			}
		}
	}
	if slices.ContainsFunc(e.Ops, func(op admission.Op) bool { return field(op, "Phase") != nil }) {
		return // an operator's earlier command in this log entry saw another phase
	}
	for i, op := range e.Ops {
		if pool, ok := field(op, "Pool").(string); ok && phaseOf(r.s, pool) >= admission.MoveSealed {
			if err := field(results[i], "Err").(*admission.Error); err == nil || err.Reason != admission.PoolMoved {
				r.Fatalf("%T %+v for a sealed pool returned %+v", op, op, results[i])
			}
		}
	}
}

// extract returns the new cluster's state, and checks that it has the pool's rows and no others.
func (r *moveRun) extract(pool string) *admission.State {
	moved, err := r.s.Snapshot().Extract([]string{pool})
	if err != nil {
		r.Fatal(err)
	}
	// An abort must leave the same pool on the old cluster.
	kept := restore(r.T, r.s)
	at, wall := kept.Now()
	moved.Fork(0)
	admission.Check(r, moved)
	e := admission.Entry{Index: kept.Index() + 1, T: at, W: wall, Ops: []admission.Op{&admission.MovePool{Pool: pool, Force: true}}}
	if got, want := accounts(moved, ""), accounts(kept, pool); !reflect.DeepEqual(got, want) || !slices.Equal(moved.PoolNames(), []string{pool}) {
		r.Fatalf("pools %v arrived with\n%+v\nwant\n%+v", moved.PoolNames(), got, want)
	}
	kept.Apply(e)
	admission.Check(r, kept)
	moved.Apply(e)
	if got, want := moved.Health(at, wall, pool), kept.Health(at, wall, pool); len(got) != 1 || !reflect.DeepEqual(got, want) {
		r.Fatalf("the moved pool is\n%+v\nwant\n%+v", got, want)
	}
	return moved
}

// accounts returns the rows of one pool, or of all, except the queue positions that resuming it changes.
func accounts(s *admission.State, pool string) (rows []admission.Row) {
	tenants := map[uint64]bool{}
	for row := range s.Snapshot().Rows() {
		switch row := row.(type) {
		case admission.PolicyRow, admission.RevisionRow, admission.PoolRow, admission.FlowRow, admission.QueueRow:
			continue
		case admission.TenantRow:
			tenants[row.Num] = row.Pool == pool
		}
		if num, _ := field(row, "Tenant").(uint64); pool == "" || field(row, "Pool") == pool || tenants[num] {
			rows = append(rows, row)
		}
	}
	return rows
}

// field returns a struct's field, or nil. It lets the checks cover operations and rows that are added later.
func field(of any, name string) any {
	if f := reflect.Indirect(reflect.ValueOf(of)).FieldByName(name); f.IsValid() {
		return f.Interface()
	}
	return nil
}

func phaseOf(s *admission.State, pool string) admission.MovePhase {
	for _, m := range s.Moves() {
		if m.Pool == pool {
			return m.Phase
		}
	}
	return admission.NotMoving
}
