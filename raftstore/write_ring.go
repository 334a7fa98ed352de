package raftstore

// ring serves items round-robin: by pool, within a pool by lane, and within a lane by tenant. A turn is one item.
type ring struct {
	load, rows int
	root       branch
	branches   map[branchKey]*branch
	// spare is a free list.
	spare *branch
}

// branch is a pool, a lane or a tenant. It exists only while it has items.
type branch struct {
	branchKey
	parent *branch
	// first and last are the branches below it in order of turns, linked by next.
	first, last, next *branch
	// head and tail are a tenant's items, oldest first.
	head, tail *item
}

type branchKey struct {
	// of identifies the pool, lane or tenant. It lasts while it has queued items.
	of *occupant
	// batch gives a tenant's large batches a turn of their own, so that its single calls do not wait for them.
	batch bool
}

// has reports whether the ring holds an item in the branch that the given item would join.
func (r *ring) has(it *item) bool { return r.branches[it.branchKey()] != nil }

func (it *item) branchKey() branchKey { return branchKey{it.occupant, it.call.largeBatch()} }

func (r *ring) push(it *item) {
	r.load += it.load
	r.rows += it.rows
	b := r.branch(it.branchKey())
	if b.head == nil {
		b.head = it
	} else {
		b.tail.next = it
	}
	b.tail = it
}

// peek returns the next item, or nil.
func (r *ring) peek() *item { return r.current().head }

// current returns the tenant whose turn it is, or the root of an empty ring.
func (r *ring) current() *branch {
	b := &r.root
	for b.first != nil {
		b = b.first
	}
	return b
}

// pop removes the next item, and ends the turns of its tenant, lane and pool.
func (r *ring) pop() *item {
	b := r.current()
	it := b.head
	r.load -= it.load
	r.rows -= it.rows
	b.head, it.next = it.next, nil
	for b.parent != nil {
		parent := b.parent
		parent.first = b.next
		if b.head != nil || b.first != nil {
			parent.append(b)
		} else {
			delete(r.branches, b.branchKey)
			*b, r.spare = branch{next: r.spare}, b
		}
		b = parent
	}
	return it
}

// branch finds a branch, or adds it after its siblings, and likewise the branches above it.
func (r *ring) branch(key branchKey) *branch {
	if key.of.parent == nil {
		return &r.root
	}
	b := r.branches[key]
	if b != nil {
		return b
	}
	parent := r.branch(branchKey{of: key.of.parent})
	b = r.spare
	if b == nil {
		b = new(branch)
	}
	if r.branches == nil {
		r.branches = make(map[branchKey]*branch)
	}
	r.spare, r.branches[key], b.branchKey, b.parent = b.next, b, key, parent
	parent.append(b)
	return b
}

func (b *branch) append(child *branch) {
	child.next = nil
	if b.first == nil {
		b.first = child
	} else {
		b.last.next = child
	}
	b.last = child
}
