package slab

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

const blockItems = 64

// block is the part of a Table that is copied when it is written after a snapshot.
type block[T any] struct {
	version uint64
	items   [blockItems]T
}

// Table numbers its items from 1, and reuses the numbers of removed ones.
type Table[T any] struct {
	blocks  []*block[T]
	version uint64
	highest uint32
	unused  []uint32
}

// Len returns the number of items.
func (t *Table[T]) Len() int { return int(t.highest) - len(t.unused) }

// At returns an item. The caller must not modify it.
func (t *Table[T]) At(id uint32) *T { return &t.blocks[id/blockItems].items[id%blockItems] }

// Set replaces an item.
func (t *Table[T]) Set(id uint32, item T) {
	b := t.blocks[id/blockItems]
	if b.version != t.version {
		b = &block[T]{t.version, b.items}
		t.blocks[id/blockItems] = b
	}
	b.items[id%blockItems] = item
}

// Add stores an item and returns its number.
func (t *Table[T]) Add(item T) (id uint32) {
	if n := len(t.unused); n > 0 {
		id, t.unused = t.unused[n-1], t.unused[:n-1]
	} else {
		t.highest++
		id = t.highest
	}
	if int(id/blockItems) == len(t.blocks) {
		t.blocks = append(t.blocks, &block[T]{version: t.version})
	}
	t.Set(id, item)
	return id
}

// Remove deletes an item. A large table releases its memory with the last one.
func (t *Table[T]) Remove(id uint32) {
	var none T
	t.Set(id, none)
	t.unused = append(t.unused, id)
	if t.Len() == 0 && len(t.blocks) > 1 {
		*t = Table[T]{version: t.version}
	}
}

// Snapshot returns a copy on which only At may be called.
func (t *Table[T]) Snapshot() Table[T] {
	t.version++
	return Table[T]{blocks: slices.Clone(t.blocks)}
}

// Shared numbers distinct values from 1, and keeps each for as long as it has a user.
type Shared[T comparable] struct {
	values Table[T]
	ids    collection.Map[T, uint32]
	users  []uint32
	// recent saves the hash lookup in a bulk load. It is 0 or a number in use.
	recent uint32
}

// Len returns the number of values.
func (s *Shared[T]) Len() int { return s.values.Len() }

// At returns a value. The caller must not modify it.
func (s *Shared[T]) At(id uint32) *T { return s.values.At(id) }

// Find returns the number of a value, or 0 if it has no user.
func (s *Shared[T]) Find(value T) uint32 {
	if s.recent != 0 && *s.At(s.recent) == value {
		return s.recent
	}
	return s.ids.Get(value)
}

// Hold adds a user of a value. It returns the value's number, and whether this is its first user.
func (s *Shared[T]) Hold(value T) (id uint32, first bool) {
	id = s.Find(value)
	if first = id == 0; first {
		id = s.values.Add(value)
		s.ids.Set(value, id)
		for len(s.users) <= int(id) {
			s.users = append(s.users, 0)
		}
	}
	s.users[id]++
	s.recent = id
	return id, first
}

// Release reverses Hold, and reports whether that was the last user.
func (s *Shared[T]) Release(id uint32) (last bool) {
	if s.users[id]--; s.users[id] > 0 {
		return false
	}
	s.ids.Delete(*s.At(id))
	s.values.Remove(id)
	s.recent = 0
	if s.Len() == 0 && len(s.users) > blockItems {
		s.users = nil
	}
	return true
}

// Snapshot returns a copy on which only At may be called.
func (s *Shared[T]) Snapshot() Shared[T] { return Shared[T]{values: s.values.Snapshot()} }
