package report

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestRankingEqualsAStableSortWithFewComparisons(t *testing.T) {
	const size = 20_000
	random := rand.New(rand.NewPCG(1, 2))
	items := make([][2]int, size)
	for i := range items {
		items[i] = [2]int{random.IntN(size / 4), i}
	}
	for _, n := range []int{1, 10, 100, size/2 + 1, size + 1} {
		comparisons := 0
		r := ranking[[2]int]{n: n, compare: func(a, b [2]int) int {
			comparisons++
			return cmp.Compare(a[0], b[0])
		}}
		for _, item := range items {
			r.add(item)
		}
		got := r.first()
		if n <= 100 && comparisons > 2*size {
			t.Errorf("the first %d took %d comparisons", n, comparisons)
		}
		want := slices.SortedStableFunc(slices.Values(items), r.compare)
		if !slices.Equal(got, want[:min(n, size)]) {
			t.Errorf("the first %d differ from a stable sort", n)
		}
	}
}
