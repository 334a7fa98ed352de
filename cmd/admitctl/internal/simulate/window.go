package simulate

import (
	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
)

// windowEnd returns the end of the window that contains w.
func windowEnd(c admission.Calendar, w admission.Wall) admission.Wall {
	return calendar.Boundaries([]admission.Calendar{c}, w)[0].End
}

// windowsSoFar counts the windows in which the run has spent time.
func (r *run) windowsSoFar(c admission.Calendar) int64 {
	n := int64(1)
	for end := windowEnd(c, r.w.Start); end < r.wall(); end = windowEnd(c, end) {
		n++
	}
	return n
}
