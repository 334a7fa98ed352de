package history

import (
	"math"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
)

// Another goroutine may read a snapshot while log entries are applied. This is the engine's only test for the race
// detector, so it has a small package to itself: the engine's other tests take long to compile.
func TestImagesAreReadBesideApply(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g, s := New(t, All), admission.New()
		apply := func(e admission.Entry) { g.Observe(s, e, s.Apply(e)) }
		applySome := func(label string) {
			for range 1 + Dice.Draw(t, label)%10 {
				apply(g.Next(t, s, 6))
			}
		}
		apply(g.First(g.Policy(t)))
		applySome("entries before")
		im := s.Snapshot()
		before := im.Digest()
		var during uint64
		var reader sync.WaitGroup
		reader.Go(func() {
			during = im.Digest()
			for _, pool := range Pools {
				im.ListJobs(admission.ListFilter{Pool: pool}, math.MinInt64, 0, 10)
				im.ListDead(pool, admission.DeadFilter{}, admission.DeadPlace{}, 10)
			}
		})
		applySome("entries beside")
		reader.Wait()
		if after := im.Digest(); before != during || before != after {
			t.Fatalf("digests of one snapshot: %x before, %x during, %x after", before, during, after)
		}
	})
}
