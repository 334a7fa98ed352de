package forward

import "slices"

// maxMarkers is how many full messages a link may be ahead of the leader.
const maxMarkers = 4

// window keeps a flood in the link's queue, where tenants take turns, and out of the stream and the leader's run queue,
// where they do not.
//
// Responses cannot pace the link, because a call may wait at the leader for hours. So after each full message's worth of
// calls, the link sends a marker: a call without a method, which the leader refuses as soon as it gets to it.
type window struct {
	// markers has the IDs of those without a response.
	markers []uint64
	// calls and bytes count what was sent since the last marker.
	calls, bytes int
}

func (w *window) full() bool { return len(w.markers) >= maxMarkers }

// sent counts a message, and reports whether a marker is due.
func (w *window) sent(calls, bytes int) bool {
	w.calls, w.bytes = w.calls+calls, w.bytes+bytes
	return w.calls >= batchCalls || w.bytes >= batchBytes
}

func (w *window) mark(id uint64) { *w = window{markers: append(w.markers, id)} }

// answered reports whether id is a marker's.
func (w *window) answered(id uint64) bool {
	i := slices.Index(w.markers, id)
	if i >= 0 {
		w.markers = slices.Delete(w.markers, i, i+1)
	}
	return i >= 0
}
