package collection

import (
	"sort"

	"github.com/tidwall/btree"
)

// Tree is a B-tree whose copies share their nodes. It is an interface to keep builds fast:
// Go compiles every method of a generic type again in each package that can reach it. For the same
// reason, no method of a generic type should call the functions of this file, which name the B-tree.
type Tree[T any] interface {
	Len() int
	Get(key T) (T, bool)
	GetHint(key T, hint *Hint) (T, bool)
	GetAt(rank int) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	Set(item T) (T, bool)
	SetHint(item T, hint *Hint) (T, bool)
	// Load is Set, but needs no search if the item sorts last.
	Load(item T) (T, bool)
	Delete(key T) (T, bool)
	DeleteHint(key T, hint *Hint) (T, bool)
	PopMin() (T, bool)
	PopMax() (T, bool)
	Items() []T
}

// Hint remembers the path of the last search that used it, which speeds up a search for a neighbouring key. It changes no result.
type Hint = btree.PathHint

// NewTree returns an empty tree. It has no locks: other goroutines must read a Clone.
func NewTree[T any](less func(a, b T) bool) Tree[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// Scan visits the items in order until visit returns false. It is not a method of Tree, because calling through the
// interface would allocate the closure.
func Scan[T any](tree Tree[T], visit func(T) bool) {
	if s, ok := tree.(*stoppable[T]); ok {
		s.Tree.(*btree.BTreeG[T]).Scan(func(item T) bool { return !s.stop() && visit(item) })
		return
	}
	tree.(*btree.BTreeG[T]).Scan(visit)
}

// Ascend is Scan for the items that are not less than from.
func Ascend[T any](tree Tree[T], from T, visit func(T) bool) {
	if s, ok := tree.(*stoppable[T]); ok {
		s.Tree.(*btree.BTreeG[T]).Ascend(from, func(item T) bool { return !s.stop() && visit(item) })
		return
	}
	tree.(*btree.BTreeG[T]).Ascend(from, visit)
}

// Until returns the tree for a reader that may give up: Scan and Ascend end once stop returns true. Besides those two,
// only the methods of Tree work on it.
func Until[T any](tree Tree[T], stop func() bool) Tree[T] { return &stoppable[T]{tree, stop} }

type stoppable[T any] struct {
	Tree[T]
	stop func() bool
}

// AscendNear is Ascend, starting from a hint. Like GetNear, it changes only its copy of the hint.
func AscendNear[T any](tree Tree[T], from T, hint Hint, visit func(T) bool) {
	tree.(*btree.BTreeG[T]).AscendHint(from, visit, &hint)
}

// GetNear is Get, starting from a hint. It changes only its copy of the hint, so readers can run concurrently.
func GetNear[T any](tree Tree[T], key T, hint Hint) (T, bool) {
	return tree.(*btree.BTreeG[T]).GetHint(key, &hint)
}

// AtOrAfter returns the first item that is not less than key.
func AtOrAfter[T any](tree Tree[T], key T) (first T, ok bool) {
	Ascend(tree, key, func(item T) bool {
		first, ok = item, true
		return false
	})
	return first, ok
}

// AtOrBefore returns the last item that is not greater than key.
func AtOrBefore[T any](tree Tree[T], key T) (last T, ok bool) {
	tree.(*btree.BTreeG[T]).Descend(key, func(item T) bool {
		last, ok = item, true
		return false
	})
	return last, ok
}

// Rank counts the items that are less than item. less must be the tree's order.
func Rank[T any](tree Tree[T], item T, less func(a, b T) bool) int64 {
	return int64(sort.Search(tree.Len(), func(i int) bool {
		at, _ := tree.GetAt(i)
		return !less(at, item)
	}))
}

// Clone copies a tree in constant time. The two share their nodes until one is written.
func Clone[T any](tree Tree[T]) Tree[T] { return tree.(*btree.BTreeG[T]).Copy() }
