package admission

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// This file checks that snapshots are immutable, and that a restored state behaves like the
// original.

// rowsOf returns a snapshot's rows in the form that Restore takes.
func rowsOf(im *Image) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for row := range im.Rows() {
			if !yield(row, nil) {
				return
			}
		}
	}
}

// restored returns the state restored from a snapshot of s. It fails unless that state has the same
// rows and passes check [I13].
func restored(t tester, s *State) *State {
	t.Helper()
	im := s.Snapshot()
	r, err := Restore(im.Header(), rowsOf(im))
	if err != nil {
		t.Fatalf("restore: %v", err)
	}
	sameRows(t, s, r)
	check(t, r)
	return r
}

// sameRows is sameDigest, but computes no digest of equal rows: formatting them would be half of a history's time.
func sameRows(t tester, a, b *State) {
	one, two := a.Snapshot(), b.Snapshot()
	rows := func(im *Image) []Row { return slices.AppendSeq(make([]Row, 0, im.Len()), im.Rows()) }
	if one.Header() != two.Header() || !slices.EqualFunc(rows(one), rows(two), func(x, y Row) bool { return deepEqual(x, y) }) {
		t.Helper()
		sameDigest(t, a, b)
	}
}

// SameRows is sameRows for the tests of package admission_test.
func SameRows(t tester, a, b *State) { sameRows(t, a, b) }

// sameDigest fails unless two states have the same digest, and reports the first row that differs.
func sameDigest(t tester, a, b *State) {
	t.Helper()
	one, two := a.Snapshot(), b.Snapshot()
	if one.Digest() == two.Digest() {
		return
	}
	if one.Header() != two.Header() {
		t.Errorf("headers differ:\n%+v\n%+v", one.Header(), two.Header())
	}
	next, stop := iter.Pull(two.Rows())
	defer stop()
	for row := range one.Rows() {
		other, _ := next()
		if !reflect.DeepEqual(row, other) {
			t.Fatalf("rows differ:\n%T %+v\n%T %+v", row, row, other, other)
		}
	}
	t.Fatalf("digests differ")
}

// sameLooks fails unless two states return the same results for reads.
func sameLooks(t tester, a, b *State, call *NextDueResult) {
	t.Helper()
	for _, p := range a.pools.list {
		q := SheddingQuery{Pool: p.name, HeldRows: 3}
		if call != nil && call.op != nil && call.op.Pool == p.name {
			q.Call = call
		}
		poll := &NextDue{Pool: p.name, MaxItems: 1}
		for what, read := range map[string]func(*State) any{
			"shedding": func(s *State) any { return s.Shedding(s.t, s.w, q) },
			"health":   func(s *State) any { return s.Health(s.t, s.w, p.name) },
			"next due": func(s *State) any { return s.NextDueIn(p.name, s.w) },
			"delay": func(s *State) any {
				wait, ok := s.PollDelay(s.t, s.w, poll)
				return fmt.Sprint(wait, ok)
			},
			"deadline": func(s *State) any {
				at, ok := s.Deadline()
				return fmt.Sprint(at, ok)
			},
		} {
			if one, two := read(a), read(b); !reflect.DeepEqual(one, two) {
				t.Errorf("pool %s: %s differs:\n%+v\n%+v", p.name, what, one, two)
			}
		}
	}
}

// replica is the law that a state restored at any index then behaves like the original [I13].
type replica struct{ *State }

func (r *replica) see(h *history, e Entry, results []Result) {
	if r.State == nil {
		return
	}
	theirs := r.Apply(e)
	if !reflect.DeepEqual(h.Ended(), r.Ended()) {
		h.Fatalf("waits end otherwise in a restored state:\n%+v\n%+v", h.Ended(), r.Ended())
	}
	var call *NextDueResult
	for i := range results {
		if !reflect.DeepEqual(results[i], theirs[i]) {
			h.Fatalf("a restored state has a different result for %T %+v:\n%+v\n%+v", e.Ops[i], e.Ops[i], results[i], theirs[i])
		}
		if c, ok := results[i].(*NextDueResult); ok {
			call = c
		}
	}
	sameLooks(h, h.State, r.State, call)
}

// frozen is the law that a snapshot never changes.
type frozen struct {
	image  *Image
	digest uint64
}

func (f *frozen) take(s *State) {
	f.image = s.Snapshot()
	f.digest = f.image.Digest()
}

func (f *frozen) see(h *history, _ Entry, _ []Result) {
	if f.image != nil && f.image.Digest() != f.digest {
		h.Fatalf("the snapshot of index %d changed", f.image.header.Index)
	}
}

func TestRestoredStatesGoOnAlike(t *testing.T) {
	n := NewTally()
	rapid.Check(t, func(t *rapid.T) {
		twin, snapshot := &replica{}, &frozen{}
		h := begin(t, n, policies.Draw(t, "policy"), twin, snapshot)
		t.Repeat(map[string]func(*rapid.T){
			"entry":        func(t *rapid.T) { h.apply(h.next(t, 6)) },
			"second entry": func(t *rapid.T) { h.apply(h.next(t, 3)) },
			"restart":      func(t *rapid.T) { twin.State = restored(t, h.State) },
			"image":        func(*rapid.T) { snapshot.take(h.State) },
			"compare": func(t *rapid.T) {
				if twin.State != nil {
					sameRows(t, h.State, twin.State)
				}
			},
		})
		sameDigest(t, h.State, restored(t, h.State))
	})
	n.Report(t)
}
