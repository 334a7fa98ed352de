package sidecar

import (
	"cmp"
	"time"

	"github.com/admitd/admit/internal/agenda"
)

// notify wakes the channel's current or next receiver, without blocking.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

func compareHolds(a, b *hold) int { return cmp.Compare(a.id, b.id) }

// holdsDue removes and returns up to `most` holds (tracked permits) that are due in the agenda. With ahead, a
// non-empty batch also takes the following holds that are due within a tenth of their TTL, so that they share one
// call. If none is due, wait is the time until the next.
func holdsDue(a *agenda.Agenda[*hold], now time.Time, most int, ahead bool) (batch []*hold, wait time.Duration) {
	wait = time.Hour
	a.All(func(h *hold) bool {
		left := a.At(h).Sub(now)
		if left > 0 && (!ahead || len(batch) == 0 || left > h.ttl/10) {
			wait = min(wait, left)
			return false
		}
		batch = append(batch, h)
		return len(batch) < most
	})
	for _, h := range batch {
		a.Set(h, time.Time{})
	}
	return batch, wait
}
