package waitlimit

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func enter(l *Limiter, key Key, n int) (tickets []*Ticket) {
	for range n {
		tickets = append(tickets, l.Enter(key))
	}
	return tickets
}

func placed(tickets []*Ticket) (n int) {
	for _, t := range tickets {
		if t.Status() == Placed {
			n++
		}
	}
	return n
}

func TestGreedyTenantsLeavePlaces(t *testing.T) {
	l := New(256)
	if got := placed(enter(l, Key{Tenant: "greedy"}, 1000)); got != 86 {
		t.Errorf("a lone tenant has %d places, want a third", got)
	}
	for i := range 300 {
		tickets := enter(l, Key{Tenant: strconv.Itoa(i)}, 100)
		if i < 60 && placed(tickets) == 0 || tickets[0].Status() == Behind {
			t.Fatalf("tenant %d is held up", i)
		}
	}
	for _, key := range []Key{{Pool: "other"}, {Category: "urgent", Tenant: "greedy"}} {
		if got := placed(enter(l, key, 10)); got != 10 {
			t.Errorf("%+v has %d places, want 10", key, got)
		}
	}
}

func TestBlockedTenantDoesNotTakeOverPlaces(t *testing.T) {
	l := New(0)
	blocked, served := enter(l, Key{Tenant: "blocked"}, 500), enter(l, Key{Tenant: "served"}, 500)
	l.SetLimit(100)
	for _, ticket := range served[:400] {
		ticket.Leave()
	}
	if a, b := placed(blocked), placed(served[400:]); a != 20 && a != 21 || b != 20 {
		t.Errorf("the tenants have %d and %d places, want about 20 each", a, b)
	}
}

func TestRefusedRequestIsNotOvertaken(t *testing.T) {
	tickets := enter(New(6), Key{}, 3)
	tickets[1].SetRefused(true)
	if tickets[0].Leave(); tickets[2].Status() != Behind {
		t.Error("a later request got a place")
	}
	if tickets[1].SetRefused(false); tickets[2].Status() != Placed {
		t.Error("the later request got no place afterwards")
	}
}

func TestAnyHistory(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 1)), New(24)
	name := func() string { return strconv.Itoa(r.IntN(3)) }
	var open []*Ticket
	was := map[*Ticket]Status{}
	for step := 0; step < 3000 || len(open) > 0; step++ {
		if step < 3000 && r.IntN(120) >= len(open) {
			ticket := l.Enter(Key{Pool: name(), Tenant: name(), Limits: name()})
			open, was[ticket] = append(open, ticket), ticket.Status()
		} else {
			i := r.IntN(len(open))
			open[i].Leave()
			open = slices.Delete(open, i, i+1)
		}
		seen := map[Key]bool{}
		for _, ticket := range open {
			now, woken := ticket.Status(), len(ticket.changed) > 0
			if woken {
				<-ticket.Changed()
			}
			if now < was[ticket] || woken != (now != was[ticket]) || now != Placed && (l.fitsLocked(ticket.tenant) || seen[ticket.key] != (now == Behind)) {
				t.Fatalf("step %d: status %d after %d, woken %v", step, now, was[ticket], woken)
			}
			seen[ticket.key], was[ticket] = true, now
		}
		if held, limit := l.Usage(); held != placed(open) || held > limit {
			t.Fatalf("step %d: %d places are counted and %d taken", step, held, placed(open))
		}
	}
	if len(l.groups)+len(l.backlogged)+len(l.last) > 0 {
		t.Errorf("an idle limiter keeps %+v", l)
	}
}
