package occupancy

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// The model has no state but its list, so a restored Queue evicts the same items.
func TestQueueAgreesWithAList(t *testing.T) {
	type item struct {
		tenant string
		n      int
	}
	rapid.Check(t, func(t *rapid.T) {
		var q Queue[item]
		var list []item
		for n, step := range rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "age", "evict"}), 50, 50).Draw(t, "steps") {
			if len(step) == 1 || len(list) == 0 {
				list = append(list, *q.Push(step, item{step, n}))
				continue
			}
			protected := rapid.IntRange(0, len(list)+1).Draw(t, "protected")
			q.Protect(protected)
			pop, want := q.Pop, list[0]
			if step == "evict" {
				counts := map[string]int{}
				for _, it := range list[:max(len(list)-protected, 0)] {
					counts[it.tenant]++
				}
				pop, want = q.PopFromLargest, slices.MaxFunc(list, func(a, b item) int { return counts[a.tenant] - counts[b.tenant] })
			}
			got := *pop()
			if got != want {
				t.Fatalf("%s took %v from %v, want %v", step, got, list, want)
			}
			list = slices.DeleteFunc(list, func(it item) bool { return it == want })
		}
	})
}
