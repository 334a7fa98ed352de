package sidecar

import (
	"cmp"
	"time"

	"github.com/admitd/admit/internal/agenda"
)

// notify wakes who waits for it, or is about to.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

func compareHolds(a, b *hold) int { return cmp.Compare(a.id, b.id) }

// holdsDue takes out those holds whose time has come, most at a time, and those of them in the
// order after that would follow within a tenth of their time to live, where ahead says so.
// wait is the time until the next if there are none.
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
