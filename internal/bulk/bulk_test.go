package bulk

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLargeWorkTakesATurn(t *testing.T) {
	for _, tt := range []struct {
		take        func(int) Turn
		size, taken int
	}{{Items, manyItems - 1, 0}, {Items, manyItems, 1}, {Bytes, manyBytes - 1, 0}, {Bytes, manyBytes, 1}} {
		turn := tt.take(tt.size)
		during := len(turns)
		turn.End()
		if after := len(turns); during != tt.taken || after != 0 {
			t.Errorf("work of %d took %d turns and kept %d", tt.size, during, after)
		}
	}
}

func TestLargeWorkIsFollowedByARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer()
		for i, step := range []struct {
			items        int
			waits, takes time.Duration
		}{
			{manyItems, 0, time.Millisecond},
			{manyItems - 1, 0, 0},
			{manyItems, restFactor * time.Millisecond, time.Minute},
			{manyItems, longestRest, 0},
		} {
			asked := time.Now()
			end, err := p.Begin(t.Context(), step.items)
			if waited := time.Since(asked); err != nil || waited != step.waits {
				t.Fatalf("piece %d waited %v, want %v: %v", i, waited, step.waits, err)
			}
			time.Sleep(step.takes)
			end()
		}
	})
}

func TestWhoWaitsForAnotherPieceMayGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer()
		end, _ := p.Begin(t.Context(), manyItems)
		defer end()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := p.Begin(ctx, manyItems); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a second piece began: %v", err)
		}
	})
}
