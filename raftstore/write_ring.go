package raftstore

// ring gives each flow with items its turn.
type ring struct {
	load, rows int
	flows      map[flowKey]*flow
	// first and last are the flows in order of turns.
	first, last *flow
	// spare are flows to use again.
	spare *flow
}

// flow is one (pool, tenant)'s items, first in first out.
type flow struct {
	key         flowKey
	load        int
	first, last *item
	next        *flow
}

// loadOf returns what a flow has queued.
func (r *ring) loadOf(key flowKey) int {
	if f := r.flows[key]; f != nil {
		return f.load
	}
	return 0
}

func (r *ring) push(it *item) {
	r.load += it.load
	r.rows += it.rows
	f, ok := r.flows[it.flow]
	if !ok {
		f = r.newFlow(it.flow)
	}
	f.load += it.load
	if f.last == nil {
		f.first = it
	} else {
		f.last.next = it
	}
	f.last = it
}

func (r *ring) peek() *item {
	if r.first == nil {
		return nil
	}
	return r.first.first
}

// pop takes the item that peek shows and passes the turn on.
func (r *ring) pop() *item {
	f := r.first
	it := f.first
	r.load -= it.load
	r.rows -= it.rows
	f.load -= it.load
	f.first, it.next = it.next, nil
	r.first = f.next
	if r.first == nil {
		r.last = nil
	}
	if f.first != nil {
		r.append(f)
		return it
	}
	delete(r.flows, f.key)
	*f = flow{next: r.spare}
	r.spare = f
	return it
}

func (r *ring) newFlow(key flowKey) *flow {
	if r.flows == nil {
		r.flows = make(map[flowKey]*flow)
	}
	f := r.spare
	if f == nil {
		f = new(flow)
	} else {
		r.spare = f.next
	}
	f.key = key
	r.flows[key] = f
	r.append(f)
	return f
}

// append puts f at the end of the ring.
func (r *ring) append(f *flow) {
	f.next = nil
	if r.last == nil {
		r.first = f
	} else {
		r.last.next = f
	}
	r.last = f
}
