package occupancy

import "github.com/admitd/admit/admission/internal/collection"

// Queue holds the recent items of all tenants. Items leave by age, or to make room. Then the tenant with the most
// gives up its oldest, so a busy tenant cannot push out a quiet one's. The zero Queue is empty.
type Queue[T any] struct {
	oldest, newest *node[T]
	len            int
	owners         collection.Map[string, *owner[T]]
	largest        collection.Heap[*owner[T]]
	pushes         uint64
}

// node is in two lists by age: that of all items, and its owner's.
type node[T any] struct {
	item                  T
	order                 uint64
	owner                 *owner[T]
	older, newer, nextOwn *node[T]
}

type owner[T any] struct {
	tenant         string
	oldest, newest *node[T]
	len            int
	index          int // in Queue.largest
}

func (o *owner[T]) SetIndex(index int) { o.index = index }

func (o *owner[T]) Before(other *owner[T]) bool {
	return o.len > other.len || o.len == other.len && o.oldest.order < other.oldest.order
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.len }

// Front returns the oldest item. Like the Pop methods, it needs one.
func (q *Queue[T]) Front() *T { return &q.oldest.item }

// All yields the items, oldest first.
func (q *Queue[T]) All(yield func(*T) bool) {
	for n := q.oldest; n != nil; n = n.newer {
		if !yield(&n.item) {
			return
		}
	}
}

// Push adds a tenant's item as the newest. It returns the stored copy, which never moves or changes.
func (q *Queue[T]) Push(tenant string, item T) *T {
	q.pushes++
	q.len++
	n := &node[T]{item: item, order: q.pushes, older: q.newest, owner: q.owners.Get(tenant)}
	if q.newest == nil {
		q.oldest = n
	} else {
		q.newest.newer = n
	}
	q.newest = n
	if n.owner == nil {
		n.owner = &owner[T]{tenant: tenant, oldest: n, newest: n, len: 1}
		q.owners.Set(tenant, n.owner)
		q.largest.Push(n.owner)
		return &n.item
	}
	n.owner.newest.nextOwn = n
	n.owner.newest = n
	n.owner.len++
	q.largest.Fix(n.owner.index)
	return &n.item
}

// Pop removes the oldest item.
func (q *Queue[T]) Pop() *T { return q.popOldestOf(q.oldest.owner) }

// PopFromLargest removes the oldest item among the tenants that have the most.
func (q *Queue[T]) PopFromLargest() *T { return q.popOldestOf(q.largest[0]) }

func (q *Queue[T]) popOldestOf(o *owner[T]) *T {
	n := o.oldest
	q.len--
	if n.older == nil {
		q.oldest = n.newer
	} else {
		n.older.newer = n.newer
	}
	if n.newer == nil {
		q.newest = n.older
	} else {
		n.newer.older = n.older
	}
	if o.len == 1 {
		q.largest.Remove(o.index)
		q.owners.Delete(o.tenant)
	} else {
		o.oldest = n.nextOwn
		o.len--
		q.largest.Fix(o.index)
	}
	n.owner, n.older, n.newer, n.nextOwn = nil, nil, nil, nil // a snapshot that holds the item must not keep all later ones
	return &n.item
}
