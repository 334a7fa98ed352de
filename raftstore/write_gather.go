package raftstore

import (
	"slices"
	"time"
)

const (
	// crowd is how many calls have to share an entry for the next one to wait for more.
	crowd = 4
	// mostGathering bounds that wait.
	mostGathering = 5 * time.Millisecond
	// leastGathering is the resolution of Go's timers on an idle core. A faster commit costs less than any wait.
	leastGathering = time.Millisecond
	// ampleRows make an entry so large that its flushes and messages hardly count.
	ampleRows = maxEntryRows / 4
)

// gather holds the next entry back for the callers of the last one, which took so long to commit.
// Most who are answered ask again at once. An entry that left without them would be small,
// and cost every member a flush all the same, and they would wait for it and then for
// their own. So it waits for nine tenths of what was under way, but no longer than a
// commit takes, and never after one of few callers: an idle cluster adds no wait.
// Evenly arriving calls gain nothing from skipping it on busy cores: the extra entries cost as much.
func (t *term) gather(last []*item, took time.Duration) {
	calls, rows := make([]*call, 0, crowd), t.queue.rows()
	for _, it := range last {
		if rows += it.rows; len(calls) < crowd && !slices.Contains(calls, it.call) {
			calls = append(calls, it.call)
		}
	}
	if len(calls) < crowd || took < leastGathering {
		return
	}
	over := time.NewTimer(min(took, mostGathering)) // callers come in real time, whatever the clock
	defer over.Stop()
	for t.queue.rows() < min(rows*9/10, t.queue.worthWaitingFor()) {
		select {
		case <-t.wake:
		case <-over.C:
			return
		}
	}
}
