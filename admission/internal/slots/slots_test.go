package slots

import "testing"

func TestRoom(t *testing.T) {
	var used Counts
	used.Add(0, 1)
	used.Add(2, 4)
	used.Add(1, 2)
	used.Add(2, -1)
	if got := [4]int64{used.In(1), used.From(1), used.UpTo(1), used.From(9)}; got != [4]int64{2, 5, 3, 0} {
		t.Errorf("In, From and UpTo of lane 1, and From of lane 9, are %v", got)
	}
	tenant := Caps{}.WithLanes([]int64{0, 7, 3})
	for name, tc := range map[string]struct {
		caps Caps
		room [3]int64
		debt int64
	}{
		"leave_slots covers lower lanes": {OfPool(10, []int64{0, 4, 0}), [3]int64{4, 1, 1}, 0},
		"leave_slots needs max_active":   {OfPool(0, []int64{0, 4, 0}), [3]int64{Unlimited, Unlimited, Unlimited}, 0},
		"lane caps":                      {tenant, [3]int64{Unlimited, 2, 0}, 0},
		"a new max keeps lane caps":      {tenant.WithMax(7).WithMax(9), [3]int64{3, 2, 0}, 0},
		"new lane caps keep the max":     {tenant.WithMax(9).WithLanes([]int64{0, 0, 4}), [3]int64{3, 3, 1}, 0},
		"a lowered cap":                  {OfPool(4, nil), [3]int64{-2, -2, -2}, 2},
	} {
		room := [3]int64{tc.caps.Room(&used, 0), tc.caps.Room(&used, 1), tc.caps.Room(&used, 2)}
		if debt := tc.caps.Debt(&used); room != tc.room || debt != tc.debt {
			t.Errorf("%s: room %v and debt %d, want %v and %d", name, room, debt, tc.room, tc.debt)
		}
	}
}
