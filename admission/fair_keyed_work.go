package admission

import "github.com/admitd/admit/admission/internal/limit"

// keyedWork is a ready queue or a waiter. seq is its order of arrival at its lock and its keys.
type keyedWork struct {
	seq    uint64
	queue  *queue
	waiter *waiter
}

func (q *queue) work() keyedWork  { return keyedWork{seq: q.row.arrival, queue: q} }
func (w *waiter) work() keyedWork { return keyedWork{seq: w.seq, waiter: w} }

func (w keyedWork) flow() *flow {
	if w.queue != nil {
		return w.queue.route.flow
	}
	return w.waiter.flow
}

func (w keyedWork) source() source {
	if w.queue != nil {
		return fromJobs
	}
	return w.waiter.source()
}

func (w keyedWork) usage() limit.Usage {
	if w.queue != nil {
		return w.queue.first.usage()
	}
	return w.waiter.Usage
}

func (w keyedWork) keys() Keys {
	if w.queue != nil {
		return w.queue.keys.keys
	}
	return w.waiter.Keys
}

func (w keyedWork) lockKey() string {
	if w.queue != nil {
		return w.queue.keys.lock
	}
	return w.waiter.lockKey
}

func (w keyedWork) parking() *parking {
	if w.queue != nil {
		return &w.queue.row.parking
	}
	return &w.waiter.row.parking
}

func (w keyedWork) ticket() TicketRow {
	if w.queue != nil {
		return w.queue.row.ticket
	}
	return w.waiter.row.ticket
}

func (w keyedWork) waitsSince() Instant {
	if w.queue != nil {
		return w.queue.row.since
	}
	return w.waiter.waitsSince()
}
