package slab

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// numbered is a store of records that begin with their key.
type numbered struct {
	heap  Heap
	index Index
}

func (s *numbered) keyOf(ref Ref) int { return int(binary.LittleEndian.Uint32(s.heap.At(ref))) }

func (s *numbered) key(n int) Key { return func(ref Ref) int { return cmp.Compare(s.keyOf(ref), n) } }

func (s *numbered) agrees(t *testing.T, model map[int][]byte, r *rand.Rand) {
	t.Helper()
	keys, refs := slices.Sorted(maps.Keys(model)), slices.Collect(s.index.From(Cursor{}))
	if s.index.Len() != len(keys) || !slices.EqualFunc(refs, keys, func(ref Ref, key int) bool { return bytes.Equal(s.heap.At(ref), model[key]) }) {
		t.Fatalf("%d records differ from the model's %d", len(refs), len(keys))
	}
	padded := slices.Concat([]Ref{0}, refs, []Ref{0})
	if s.index.First() != padded[1] || s.index.Last() != padded[len(refs)] {
		t.Fatalf("first and last are %d and %d", s.index.First(), s.index.Last())
	}
	for range 20 {
		key, c := r.IntN(modelKeys+2)-1, Cursor{r.Int32N(20), r.Int32N(leafRefs)}
		rank, has := slices.BinarySearch(keys, key)
		if found := s.index.Seek(&c, s.key(key)); (found != 0) != has || s.index.Count(Cursor{}, c) != rank || s.index.At(c) != padded[rank+1] {
			t.Fatalf("key %d is at rank %d (found: %d), want %d (%t)", key, s.index.Count(Cursor{}, c), found, rank, has)
		}
		if !slices.Equal(slices.Collect(s.index.From(c)), refs[rank:]) {
			t.Fatalf("the records from key %d differ", key)
		}
	}
	var sample []Ref
	for i := range min(9, len(refs)) {
		sample = append(sample, refs[i*len(refs)/min(9, len(refs))])
	}
	if got := slices.Collect(s.index.Sample(9)); !slices.Equal(got, sample) {
		t.Fatalf("sample = %v, want %v", got, sample)
	}
}

const modelKeys = 4000

// The engine's histories are too short to split a leaf or to fill a page.
func TestHeapAndIndexAgreeWithAMap(t *testing.T) {
	r, s, model := rand.New(rand.NewPCG(11, 0)), new(numbered), map[int][]byte{}
	var near Cursor
	for round := range 75 {
		image, was := &numbered{s.heap.Snapshot(), s.index.Snapshot()}, maps.Clone(model)
		keeps, order := []int{100, 50, 5, 90, 0}[round%5], r.Perm(modelKeys)
		if round%3 > 0 {
			slices.Sort(order)
		}
		if round%3 > 1 {
			slices.Reverse(order)
		}
		for _, key := range order {
			record := binary.LittleEndian.AppendUint32(nil, uint32(key))
			record = append(record, bytes.Repeat([]byte{byte(r.Uint32())}, r.IntN(1<<r.IntN(11)))...)
			ref := s.index.Seek(&near, s.key(key))
			if (ref != 0) != (model[key] != nil) {
				t.Fatalf("round %d: key %d has ref %d, and the model %q", round, key, ref, model[key])
			}
			model[key] = record
			switch {
			case r.IntN(100) >= keeps:
				delete(model, key)
				if removed := s.index.Remove(&near, s.key(key)); removed != ref {
					t.Fatalf("round %d: removed %d, want %d", round, removed, ref)
				} else if ref != 0 {
					s.heap.Remove(ref)
				}
			case ref == 0:
				s.index.Add(&near, s.key(key), s.heap.Add(record))
			default:
				s.heap.Replace(ref, record)
			}
		}
		s.agrees(t, model, r)
		image.agrees(t, was, r)
	}
	if pages := s.heap.pages.Len(); pages > 1 || len(s.index.leaves) > 0 {
		t.Errorf("an empty store keeps %d pages and %d leaves", pages, len(s.index.leaves))
	}
}

// A few records that stay must not keep the memory of those around them, also if they grow between snapshots.
func TestThinnedStoreReleasesItsMemory(t *testing.T) {
	const records, size, kept = 64_000, 100, 50
	record := func(key, size int) []byte {
		return append(binary.LittleEndian.AppendUint32(nil, uint32(key)), make([]byte, size-4)...)
	}
	for _, shuffled := range []bool{false, true} {
		s, order := new(numbered), rand.New(rand.NewPCG(11, 1)).Perm(records)
		if !shuffled {
			slices.Sort(order)
		}
		for key := range records {
			s.index.Add(new(Cursor), s.key(key), s.heap.Add(record(key, size)))
		}
		for _, key := range order {
			if key%kept != 0 {
				s.heap.Remove(s.index.Remove(new(Cursor), s.key(key)))
			}
		}
		for _, grown := range []int{size, 2 * size} {
			data, refs := 0, 0
			for ref := range s.index.From(Cursor{}) {
				s.heap.Replace(ref, record(s.keyOf(ref), grown))
			}
			for id := range uint32(s.heap.pages.Len()) {
				data += cap((*s.heap.pages.At(id + 1)).data)
			}
			for _, l := range s.index.leaves {
				refs += cap(l.refs)
			}
			if left := records / kept; data > 3*left*grown || refs > 3*left {
				t.Errorf("%d records of %d bytes keep %d bytes, and room for %d refs", left, grown, data, refs)
			}
			s.heap.Snapshot()
		}
	}
}

func TestSharedKeepsAValueWhileItHasUsers(t *testing.T) {
	r, s, users := rand.New(rand.NewPCG(11, 2)), new(Shared[int]), map[int]int{}
	for round := range 20 {
		image, ids := s.Snapshot(), map[int]uint32{}
		for value := range users {
			ids[value] = s.Find(value)
		}
		for range 3000 {
			value := r.IntN(300)
			if round%2 == 0 && r.IntN(3) == 0 {
				if id, first := s.Hold(value); first != (users[value] == 0) || *s.At(id) != value {
					t.Fatalf("holding %d with %d users gave %d, first %t", value, users[value], *s.At(id), first)
				}
				users[value]++
			} else if users[value] > 0 && (round%2 == 1 || r.IntN(9) == 0) {
				if users[value]--; s.Release(s.Find(value)) != (users[value] == 0) {
					t.Fatalf("releasing %d left %d users", value, users[value])
				}
				maps.DeleteFunc(users, func(_, n int) bool { return n == 0 })
			}
			if (s.Find(value) != 0) != (users[value] > 0) || s.Len() != len(users) {
				t.Fatalf("%d has number %d and %d users", value, s.Find(value), users[value])
			}
		}
		for value, id := range ids {
			if *image.At(id) != value {
				t.Fatalf("the snapshot has %d for %d", *image.At(id), value)
			}
		}
	}
}

func TestFieldsReadBack(t *testing.T) {
	numbers := [64]int64{1: -1, 9: math.MaxInt64, 63: math.MinInt64}
	r := Reader(AppendText(AppendSparse(AppendSparse(AppendText(nil, ""), numbers[:]...), 0, 0), "key"))
	var got, none [64]int64
	empty := r.Text()
	r.Sparse(got[:])
	r.Sparse(none[:])
	if text := r.Text(); len(empty) > 0 || got != numbers || none != [64]int64{} || CompareText(text, "key") != 0 || len(r) > 0 {
		t.Errorf("read %q, %v, %v and %q, and left %q", empty, got, none, text, r)
	}
}
