package forward

import "slices"

// queue holds a link's unsent calls, and serves them round-robin: by credential, and within a credential by tenant. Calls
// without a tenant, such as renewals and releases, get every other turn of their credential.
type queue struct {
	name string
	// branches has the queues below this one that hold calls, and turns has them in the order of their turns.
	branches map[string]*queue
	turns    []*queue
	// calls is set only at the end of a path.
	calls []*pending
}

func (p *pending) path() []string {
	group := "tenants"
	if p.tenant == "" {
		group = ""
	}
	return []string{p.frame.Principal, group, p.tenant}
}

func (q *queue) empty() bool { return len(q.turns)+len(q.calls) == 0 }

func (q *queue) push(p *pending) {
	for _, name := range p.path() {
		b := q.branches[name]
		if b == nil {
			if q.branches == nil {
				q.branches = make(map[string]*queue)
			}
			b = &queue{name: name}
			q.branches[name], q.turns = b, append(q.turns, b)
		}
		q = b
	}
	q.calls = append(q.calls, p)
}

// peek returns the next call. The queue must not be empty.
func (q *queue) peek() *pending {
	for len(q.turns) > 0 {
		q = q.turns[0]
	}
	return q.calls[0]
}

// pop removes the next call, and ends the turns of its tenant and credential.
func (q *queue) pop() *pending {
	if len(q.turns) == 0 {
		return shift(&q.calls)
	}
	b := shift(&q.turns)
	p := b.pop()
	if b.empty() {
		delete(q.branches, b.name)
	} else {
		q.turns = append(q.turns, b)
	}
	return p
}

// remove reports whether the call was queued.
func (q *queue) remove(p *pending) bool { return q.removeAt(p.path(), p) }

func (q *queue) removeAt(path []string, p *pending) bool {
	if len(path) == 0 {
		return drop(&q.calls, p)
	}
	b := q.branches[path[0]]
	if b == nil || !b.removeAt(path[1:], p) {
		return false
	}
	if b.empty() {
		delete(q.branches, b.name)
		drop(&q.turns, b)
	}
	return true
}

func shift[T any](s *[]*T) *T {
	first := (*s)[0]
	(*s)[0], *s = nil, (*s)[1:]
	return first
}

func drop[T any](s *[]*T, item *T) bool {
	i := slices.Index(*s, item)
	if i >= 0 {
		*s = slices.Delete(*s, i, i+1)
	}
	return i >= 0
}
