package limiter

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFloodOfReadsDelaysAnotherCallerByOne(t *testing.T) {
	for _, other := range []caller{{"shared", "globex"}, {"its own", "acme"}} {
		synctest.Test(t, func(t *testing.T) {
			turns := NewTurns(1)
			var order []caller
			read := func(who caller) {
				done, err := turns.Wait(t.Context(), who.credential, who.tenant)
				if err != nil {
					t.Error(err)
					return
				}
				order = append(order, who)
				time.Sleep(time.Second)
				done()
			}
			for range 20 {
				go read(caller{"shared", "acme"})
			}
			synctest.Wait()
			go read(other)
			time.Sleep(time.Minute)
			synctest.Wait()
			if at := slices.Index(order, other); at != 1 || len(order) != 21 || len(turns.callers) != 0 {
				t.Errorf("%v read after %d of %d reads, and %d callers are left", other, at, len(order), len(turns.callers))
			}
		})
	}
}

func TestAReadThatGivesUpLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewTurns(1)
		done, _ := turns.Wait(t.Context(), "", "acme")
		for _, tenant := range []string{"acme", "globex"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := turns.Wait(ctx, "", tenant); err == nil {
				t.Errorf("%s got a second slot", tenant)
			}
			cancel()
		}
		done()
		if len(turns.slots) != 0 || len(turns.callers) != 0 {
			t.Errorf("%d slots and %d callers are left", len(turns.slots), len(turns.callers))
		}
	})
}
