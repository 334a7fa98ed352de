package slab

import (
	"iter"
	"slices"
	"sort"
)

// Key finds a place in an Index. It returns the sign of a record's key minus the key that is sought.
type Key func(Ref) int

// Cursor is a place in an Index, which is valid until the index changes. Seek starts at one, and there any will do: a
// cursor that was near the result only makes it faster.
type Cursor struct{ leaf, at int32 }

const leafRefs = 512

// leaf is never empty.
type leaf struct {
	refs    []Ref
	version uint64
}

// Index is a sorted set of records, at about 5 bytes each. It stores no keys, so a record must leave the index before
// its key changes.
type Index struct {
	leaves  []leaf
	length  int
	version uint64
	// shared means that a snapshot may hold the list of leaves.
	shared bool
}

// Len returns the number of records.
func (x *Index) Len() int { return x.length }

// Seek moves c to the first record at or after the key. It returns that record if it has the key, and otherwise 0.
func (x *Index) Seek(c *Cursor, key Key) Ref {
	if x.length == 0 {
		*c = Cursor{}
		return 0
	}
	if ref, ok := x.seekNear(c, key); ok {
		return ref
	}
	i := sort.Search(len(x.leaves)-1, func(i int) bool { return key(x.leaves[i].refs[len(x.leaves[i].refs)-1]) >= 0 })
	refs := x.leaves[i].refs
	at, found := sort.Find(len(refs), func(at int) int { return -key(refs[at]) })
	*c = Cursor{int32(i), int32(at)}
	if found {
		return refs[at]
	}
	return 0
}

// seekNear is Seek for a key that is at the cursor or beside it, as in a bulk load or a queue.
func (x *Index) seekNear(c *Cursor, key Key) (_ Ref, ok bool) {
	c.leaf = min(c.leaf, int32(len(x.leaves)-1))
	refs := x.leaves[c.leaf].refs
	c.at = min(c.at, int32(len(refs)-1))
	order := key(refs[c.at])
	switch {
	case order < 0:
		if c.at++; int(c.at) == len(refs) {
			return 0, int(c.leaf) == len(x.leaves)-1
		}
		order = key(refs[c.at])
		ok = order > 0
	case order > 0:
		if c.at == 0 {
			return 0, c.leaf == 0
		}
		if order = key(refs[c.at-1]); order == 0 {
			c.at--
		}
		ok = order < 0
	}
	if order == 0 {
		return refs[c.at], true
	}
	return 0, ok
}

// Add inserts a record whose key is not in the index. It seeks from c.
func (x *Index) Add(c *Cursor, key Key, ref Ref) {
	if x.Seek(c, key) != 0 {
		panic("slab: two records have one key")
	}
	x.Insert(*c, ref)
}

// Insert adds a record at the place that Seek found for its key.
func (x *Index) Insert(c Cursor, ref Ref) {
	if x.length++; x.length == 1 {
		x.own()
		x.leaves = append(x.leaves, leaf{version: x.version})
	}
	l := x.writeLeaf(c.leaf)
	if len(l.refs) == cap(l.refs) {
		l.refs = withRoom(l.refs)
	}
	l.refs = slices.Insert(l.refs, int(c.at), ref)
	if len(l.refs) == leafRefs {
		upper := leaf{slices.Clone(l.refs[leafRefs/2:]), x.version}
		l.refs = slices.Clone(l.refs[:leafRefs/2])
		x.leaves = slices.Insert(x.leaves, int(c.leaf)+1, upper)
	}
}

// withRoom returns a copy with little room to grow, because append would leave a quarter of an index unused.
func withRoom(refs []Ref) []Ref {
	return append(slices.Grow([]Ref(nil), len(refs)+len(refs)/8+4), refs...)
}

// Remove deletes the record with that key and returns it, or 0 if there is none. It seeks from c.
func (x *Index) Remove(c *Cursor, key Key) Ref {
	ref := x.Seek(c, key)
	if ref == 0 {
		return 0
	}
	x.length--
	l := x.writeLeaf(c.leaf)
	l.refs = slices.Delete(l.refs, int(c.at), int(c.at)+1)
	switch n, i := len(l.refs), int(c.leaf); {
	case n == 0:
		x.dropLeaf(i)
	case i > 0 && n+len(x.leaves[i-1].refs) <= leafRefs/4:
		x.leaves[i-1] = leaf{slices.Concat(x.leaves[i-1].refs, l.refs), x.version}
		x.dropLeaf(i)
	case cap(l.refs) > n+n/2+32:
		l.refs = slices.Clone(l.refs)
	}
	return ref
}

func (x *Index) dropLeaf(i int) {
	if x.leaves = slices.Delete(x.leaves, i, i+1); cap(x.leaves) > 4*len(x.leaves)+8 {
		x.leaves = slices.Clone(x.leaves)
	}
}

// own copies the list of leaves if a snapshot may hold it.
func (x *Index) own() {
	if x.shared {
		x.leaves, x.shared = slices.Clone(x.leaves), false
	}
}

// writeLeaf returns a leaf for writing, copied first if a snapshot may hold it.
func (x *Index) writeLeaf(i int32) *leaf {
	x.own()
	l := &x.leaves[i]
	if l.version != x.version {
		*l = leaf{slices.Clone(l.refs), x.version}
	}
	return l
}

// First returns the first record, or 0 if the index is empty.
func (x *Index) First() Ref { return x.At(Cursor{}) }

// Last returns the last record, or 0 if the index is empty.
func (x *Index) Last() Ref {
	if x.length == 0 {
		return 0
	}
	refs := x.leaves[len(x.leaves)-1].refs
	return refs[len(refs)-1]
}

// At returns the record at a cursor, or 0 at the end.
func (x *Index) At(c Cursor) Ref {
	if x.length == 0 || int(c.at) == len(x.leaves[c.leaf].refs) {
		return 0
	}
	return x.leaves[c.leaf].refs[c.at]
}

// From yields the records from a cursor on. The zero Cursor yields all. The loop must not change the index.
func (x *Index) From(c Cursor) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for _, l := range x.leaves[c.leaf:] {
			for _, ref := range l.refs[c.at:] {
				if !yield(ref) {
					return
				}
			}
			c.at = 0
		}
	}
}

// Count returns the number of records from a cursor up to a later one. It visits each leaf between them.
func (x *Index) Count(from, to Cursor) int {
	n := int(to.at - from.at)
	for _, l := range x.leaves[from.leaf:to.leaf] {
		n += len(l.refs)
	}
	return n
}

// Sample yields n records at even distances, starting with the first, or all if there are fewer.
func (x *Index) Sample(n int) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		n, leaves, passed := min(n, x.length), x.leaves, 0
		for i := range n {
			rank := i * x.length / n
			for rank >= passed+len(leaves[0].refs) {
				passed, leaves = passed+len(leaves[0].refs), leaves[1:]
			}
			if !yield(leaves[0].refs[rank-passed]) {
				return
			}
		}
	}
}

// Snapshot returns a copy for reading. Its Refs belong to a snapshot of the heap that was taken with it.
func (x *Index) Snapshot() Index {
	x.version++
	x.shared = true
	return Index{leaves: x.leaves, length: x.length}
}
