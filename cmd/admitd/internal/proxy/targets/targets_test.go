package targets

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/dev/bubble"
)

func anyTarget(int) bool { return true }

func next(t *testing.T, s *Set, a Affinity) int {
	search := s.Search("t", Scope{})
	search.Affinity = a
	return search.Next(t.Context(), 0, anyTarget).Target
}

// visitOnce returns where a call goes, and ends it.
func visitOnce(t *testing.T, s *Set, a Affinity) int {
	target := next(t, s, a)
	s.Done(target)
	return target
}

func peers(ids ...string) (specs []Spec) {
	for _, id := range ids {
		specs = append(specs, Spec{ID: id, Slack: 8})
	}
	return specs
}

func TestProxiesAgreeAndANewTargetMovesOnlyItsShare(t *testing.T) {
	two, reversed, three := NewSet(peers("a", "b"), nil), NewSet(peers("b", "a"), nil), NewSet(peers("a", "b", "c"), nil)
	var counts [3]int
	for i := range 3000 {
		a := Conversation("t", fmt.Sprint(i))
		before, after := visitOnce(t, two, a), visitOnce(t, three, a)
		if counts[after]++; before != 1-visitOnce(t, reversed, a) || after != before && after != 2 {
			t.Fatalf("conversation %d went from %d to %d", i, before, after)
		}
	}
	// Proxies of two releases must agree too.
	if counts != [3]int{989, 1039, 972} {
		t.Errorf("the targets got %v", counts)
	}
}

func TestOnlyAConversationLeavesABusyTarget(t *testing.T) {
	for want, a := range map[int]Affinity{8: Conversation("t", "k"), 20: Storage("t")} {
		s := NewSet(peers("a", "b"), nil)
		own, stayed := next(t, s, a), 1
		for stayed < 20 && next(t, s, a) == own {
			stayed++
		}
		if stayed != want {
			t.Errorf("%d calls stayed, want %d", stayed, want)
		}
	}
}

func TestCallsOverflowAndThenWaitInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		specs := []Spec{{ID: "a", MaxCalls: 2}, {ID: "b", MaxCalls: 1, Priority: 1}}
		old := NewSet(specs, nil)
		got := []int{next(t, old, Affinity{}), next(t, old, Affinity{})}
		s := NewSet(specs, old) // a reload forgets no call
		if got = append(got, next(t, s, Affinity{}), next(t, s, Affinity{})); !slices.Equal(got, []int{0, 0, 1, None}) {
			t.Fatalf("got %v", got)
		}
		results := make(chan string, 3)
		for i := range 3 {
			go func() {
				search := s.Search("t", Scope{})
				results <- fmt.Sprint(i, search.Next(t.Context(), time.Minute, anyTarget))
			}()
			synctest.Wait()
		}
		for _, step := range []struct {
			do   func()
			want string
		}{{func() { s.Done(1) }, "0 {1 true false}"}, {func() { old.Done(0) }, "1 {0 true false}"}, {func() {}, "2 {-1 false true}"}} {
			if step.do(); next(t, s, Affinity{}) != None {
				t.Error("a new call has passed those that wait")
			}
			if got := <-results; got != step.want {
				t.Errorf("got %s, want %s", got, step.want)
			}
		}
	})
}

func TestASilentTargetIsTheLastResort(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSet(peers("a", "b"), nil)
		s.Probed(0, ProbeTimedOut)
		search := s.Search("t", Scope{})
		search.Refused(1, provider.Refusal{Wait: time.Second}, false, time.Minute)
		if got := search.Next(t.Context(), 0, anyTarget); got.Target != None || search.HeldFor() != time.Second {
			t.Errorf("while the other is only busy, got %v and a wait of %v", got, search.HeldFor())
		}
		if search.RuleOut(1, time.Minute); search.Next(t.Context(), 0, anyTarget).Target != 0 {
			t.Error("it gets no call although no other target can serve it")
		}
	})
}

func TestWaitersGoByLaneAndTakeTurnsByTenant(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSet([]Spec{{ID: "a", MaxCalls: 1}}, nil)
		next(t, s, Affinity{})
		served, order := make(chan string), ""
		for _, tenant := range strings.Split("aaaabbU", "") {
			go func() {
				search := s.Search(tenant, Scope{})
				search.Lane = rank(tenant != "U")
				search.Next(t.Context(), time.Minute, anyTarget)
				served <- tenant
			}()
			synctest.Wait()
		}
		for range 7 {
			s.Done(0)
			order += <-served
		}
		if order != "Uababaa" {
			t.Errorf("got %s", order)
		}
	})
}

func TestAServerKeepsItsCallsUnderAnotherModelOrKey(t *testing.T) {
	old := NewSet([]Spec{{ID: "a", Server: "s", MaxCalls: 1}}, nil)
	next(t, old, Affinity{})
	s := NewSet([]Spec{{ID: "b", Server: "s", MaxCalls: 1}}, old)
	full := next(t, s, Affinity{})
	if old.Done(0); full != None || next(t, s, Affinity{}) != 0 {
		t.Errorf("while it was full, a call got %d", full)
	}
}

func TestAPlaceIsKeptOnlyBriefly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSet([]Spec{{ID: "a", MaxCalls: 1}}, nil)
		search := s.Search("t", Scope{})
		if !search.AwaitPlace(t.Context(), 0, anyTarget) || next(t, s, Affinity{}) != None || !search.Next(t.Context(), 0, anyTarget).Taken {
			t.Fatal("the place was not kept")
		}
		s.Done(0)
		search.AwaitPlace(t.Context(), 0, anyTarget)
		if search.ReturnPlace(); s.Status(0).Running != 0 {
			t.Error("the place was not returned")
		}
		search.AwaitPlace(t.Context(), 0, anyTarget)
		time.Sleep(2 * placeKeptFor)
		if next(t, s, Affinity{}) != 0 || !search.Next(t.Context(), 0, anyTarget).Full {
			t.Error("the place did not pass to another call")
		}
	})
}

func TestAPricedOutCallWaitsForASilentTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSet(peers("free", "paid"), nil)
		s.Probed(0, ProbeTimedOut)
		search := s.Search("t", Scope{})
		if search.PriceOut(1, time.Minute); search.HeldFor() != silentRecheck {
			t.Errorf("it is held for %v", search.HeldFor())
		}
	})
}
