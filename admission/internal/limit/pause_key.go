package limit

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// keyPause is the pause and backoff of one row of a KEY bucket. Few rows have one, so it is not part of keyRow.
type keyPause struct {
	name      string
	until     logtime.Instant
	throttles uint32
}

func keyPauseLess(a, b keyPause) bool { return a.name < b.name }

// loadPause gives a state the pause of its row, if it has one.
func (b *state) loadPause(pauses collection.Tree[keyPause], name string) {
	if pauses.Len() > 0 {
		found, _ := pauses.Get(keyPause{name: name})
		b.pausedUntil, b.throttles = found.until, found.throttles
	}
}

// storePause keeps a key's pause until its backoff starts over, and reports whether there is one.
func (t *keyTable) storePause(b *Bucket) (kept bool) {
	p := keyPause{b.key.name, b.state.pausedUntil, b.state.throttles}
	if p.until == 0 {
		return false
	}
	if b.now < p.until || p.throttles > 0 && b.now < p.until.Add(b.spec.quietTime()) {
		t.pauses.Set(p)
		return true
	}
	t.pauses.Delete(p)
	return false
}
