package admission

import (
	"cmp"
	"iter"

	"github.com/admitd/admit/admission/internal/slab"
)

// jobTree is an index of packed jobs. It reads their keys from their records, so a job must leave it before it is written.
type jobTree struct {
	slab.Index
	store *jobStore
	by    jobOrder
	// near is where the last change was, for a caller that knows no better place to start.
	near slab.Cursor
}

// jobOrder selects the key of a jobTree. Each ends in the job's seq, which makes it unique.
type jobOrder uint8

const (
	byPosition  jobOrder = iota // queue, and first due time
	byRetryTime                 // queue, and due time
	byWait                      // dueJob.retryPlace
	byDeadline
	byDeath // a dead letter's seq alone
)

// treeKey is a job's key in a jobTree. queue is a handle, or 0 in a tree that is not divided by queue.
type treeKey struct {
	queue uint32
	at    place
}

// treeItem is a job in a jobTree.
type treeItem struct {
	at  place
	ref slab.Ref
}

func (s *jobStore) newTree(by jobOrder) jobTree { return jobTree{store: s, by: by} }

// snapshot returns a copy for reading, given a snapshot of the store.
func (t *jobTree) snapshot(store *jobStore) jobTree {
	return jobTree{Index: t.Snapshot(), store: store, by: t.by}
}

func (t *jobTree) keyOf(ref slab.Ref) treeKey {
	r := slab.Reader(t.store.records.At(ref))
	readName(&r)
	key := treeKey{uint32(r.Uvarint()), readPlace(&r)}
	if t.by == byPosition {
		return key
	}
	var n jobNumbers
	r.Uvarint()
	r.Sparse(n[:])
	switch t.by {
	case byRetryTime:
		return treeKey{key.queue, place{key.at.first + Wall(n[numDue]), key.at.seq}}
	case byWait:
		return treeKey{at: place{key.at.first + Wall(n[numWaitsSince]), key.at.seq}}
	case byDeadline:
		return treeKey{at: place{Wall(n[numDeadline]), key.at.seq}}
	default:
		return treeKey{at: place{seq: key.at.seq}}
	}
}

func (t *jobTree) compare(ref slab.Ref, to treeKey) int {
	key := t.keyOf(ref)
	if key.queue != to.queue {
		return cmp.Compare(key.queue, to.queue)
	}
	return key.at.compare(to.at)
}

// set adds a packed job to the tree, or removes it.
func (t *jobTree) set(e *dueJob, add bool) { t.setNear(&t.near, e, add) }

// setNear is set with a cursor to start from, which it updates.
func (t *jobTree) setNear(c *slab.Cursor, e *dueJob, add bool) {
	key := t.keyOf(e.ref)
	compare := func(ref slab.Ref) int { return t.compare(ref, key) }
	if add {
		t.Add(c, compare, e.ref)
	} else {
		t.Remove(c, compare)
	}
}

// seek returns the cursor of a key. near only makes it faster.
func (t *jobTree) seek(near slab.Cursor, key treeKey) slab.Cursor {
	t.Seek(&near, func(ref slab.Ref) int { return t.compare(ref, key) })
	return near
}

// from yields the jobs from a key on, as long as they are in its queue.
func (t *jobTree) from(near slab.Cursor, key treeKey) iter.Seq[treeItem] {
	return func(yield func(treeItem) bool) {
		for ref := range t.From(t.seek(near, key)) {
			if next := t.keyOf(ref); next.queue != key.queue || !yield(treeItem{next.at, ref}) {
				return
			}
		}
	}
}

// firstFrom returns the first job that from would yield.
func (t *jobTree) firstFrom(near slab.Cursor, key treeKey) (_ treeItem, ok bool) {
	return t.itemAt(t.seek(near, key), key.queue)
}

// itemAt returns the job at a cursor, if it is in that queue.
func (t *jobTree) itemAt(c slab.Cursor, queue uint32) (_ treeItem, ok bool) {
	ref := t.At(c)
	if ref == 0 {
		return treeItem{}, false
	}
	if next := t.keyOf(ref); next.queue == queue {
		return treeItem{next.at, ref}, true
	}
	return treeItem{}, false
}

// first returns the tree's first job.
func (t *jobTree) first() (_ treeItem, ok bool) {
	if t.Len() == 0 {
		return treeItem{}, false
	}
	return treeItem{t.keyOf(t.First()).at, t.First()}, true
}
