package admission

import "github.com/tidwall/btree"

// ordered is a B-tree. It is an interface for the compiler's sake, which makes all methods of
// each generic type that State leads to anew in every package that knows of State: of the
// library's type that are thousands, and most of the time of a build.
type ordered[T any] interface {
	Len() int
	Get(key T) (T, bool)
	GetAt(rank int) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	Set(item T) (T, bool)
	SetHint(item T, hint *btree.PathHint) (T, bool)
	Load(item T) (T, bool)
	Delete(key T) (T, bool)
	PopMin() (T, bool)
	PopMax() (T, bool)
	Items() []T
}

// newTree returns a tree for the one goroutine that applies, and for readers of its copies.
func newTree[T any](less func(a, b T) bool) ordered[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// scan shows visit the items in order, until it says no. Through a method of the interface
// each visit would be allocated.
func scan[T any](tree ordered[T], visit func(T) bool) { tree.(*btree.BTreeG[T]).Scan(visit) }

// ascend is scan of the items that are not less than from.
func ascend[T any](tree ordered[T], from T, visit func(T) bool) {
	tree.(*btree.BTreeG[T]).Ascend(from, visit)
}

// atOrBefore returns the last item that is not greater than key.
func atOrBefore[T any](tree ordered[T], key T) (last T, ok bool) {
	tree.(*btree.BTreeG[T]).Descend(key, func(item T) bool {
		last, ok = item, true
		return false
	})
	return last, ok
}

// lazyCopy takes no time: the two share their nodes until either is changed.
func lazyCopy[T any](tree ordered[T]) ordered[T] { return tree.(*btree.BTreeG[T]).Copy() }
