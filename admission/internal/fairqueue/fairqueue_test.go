package fairqueue

import (
	"math/rand/v2"
	"testing"

	"github.com/admitd/admit/internal/dev/seeds"
)

// flow is the smallest owner of a tag.
type flow struct {
	weight, amount, tag, carry int64
	served                     int64
	at                         Position[*flow]
}

// server grants to one flow in each round.
type server struct {
	Queue[*flow]
	seq uint64
}

func newServer() *server {
	s := &server{}
	Clear(&s.Queue)
	return s
}

func (s *server) enqueue(f *flow, src Source) {
	s.seq++
	f.at = Position[*flow]{Tag: s.Key(src, f.tag), Seq: s.seq, Flow: f, Source: src}
	s.Insert(f.at)
}

func (s *server) arrive(f *flow, src Source) {
	f.tag = s.ArrivalTag(f.weight)
	s.enqueue(f, src)
}

// grant serves the first flow of a source, and queues it again if stays says so.
func (s *server) grant(src Source, stays func(*flow) bool) *flow {
	first, _ := s.First(src)
	f := first.Flow
	s.BeginRound()
	s.Remove(f.at)
	s.Serve(first.Tag, src == Polled)
	f.tag, f.carry = s.Advance(first.Tag, f.carry, f.amount, f.weight)
	if f.served += f.amount; stays(f) {
		s.enqueue(f, src)
	}
	s.EndRound(false)
	return f
}

func always(*flow) bool { return true }

// In every interval, two queued flows get amounts by weight that differ by at most one grant of each.
func TestPairwiseBound(t *testing.T) {
	for seed := range seeds.Range(200) {
		random, s := rand.New(rand.NewPCG(seed, 1)), newServer()
		flows := make([]*flow, 2+random.IntN(5))
		for i := range flows {
			flows[i] = &flow{weight: 1 + random.Int64N(7), amount: Unit * (1 + random.Int64N(4))}
			s.arrive(flows[i], 1)
		}
		a, b := flows[0], flows[1]
		var least, most int64 // of a's lead, scaled by both weights
		for range 300 {
			s.grant(1, always)
			lead := a.served*b.weight - b.served*a.weight
			least, most = min(least, lead), max(most, lead)
		}
		if bound := a.amount*b.weight + b.amount*a.weight; most-least > bound || a.served == 0 {
			t.Fatalf("seed %d: the lead varies by %d, and the bound is %d", seed, most-least, bound)
		}
	}
}

func TestArrivalsStarveNobody(t *testing.T) {
	s, old := newServer(), &flow{weight: 1, amount: Unit}
	s.arrive(old, 1)
	for waited, round := 0, 0; round < 100; round++ {
		s.arrive(&flow{weight: 1, amount: Unit}, 1)
		ahead := s.Len(1) - 1
		if waited++; s.grant(1, func(f *flow) bool { return f == old }) == old {
			waited = 0
		}
		if waited > ahead {
			t.Fatalf("round %d: %d grants went to others, and only %d others are queued", round, waited, ahead)
		}
	}
}

func TestUnpolledFlowsEarnNoCredit(t *testing.T) {
	s := newServer()
	first, second, busy := &flow{weight: 1, amount: Unit}, &flow{weight: 1, amount: Unit}, &flow{weight: 1, amount: Unit}
	s.arrive(first, Polled)
	s.arrive(second, Polled)
	s.arrive(busy, 1)
	for range 10 {
		s.grant(1, always)
	}
	at, _ := s.First(Polled)
	if at.Flow != first || at.Tag != 9*Unit || s.Floor() != 9*Unit {
		t.Errorf("the first unpolled flow has tag %d and the floor is %d, want both %d", at.Tag, s.Floor(), 9*Unit)
	}
}

func TestAnEmptyQueueLevelsAllFlows(t *testing.T) {
	s, f := newServer(), &flow{weight: 1, amount: 5 * Unit}
	s.arrive(f, 1)
	s.grant(1, func(*flow) bool { return false })
	if got := s.ArrivalTag(1); got != f.tag {
		t.Errorf("an arrival gets tag %d, want %d like the last flow served", got, f.tag)
	}
}

func TestABlockedSiblingEarnsNoCredit(t *testing.T) {
	served, blocked := newServer(), newServer()
	served.arrive(&flow{weight: 1, amount: Unit}, 1)
	blocked.arrive(&flow{weight: 1, amount: Unit}, 1)
	for range 10 {
		served.grant(1, always)
		blocked.KeepUp(&served.Queue, served.Shared(served.Floor()), false)
	}
	a, _ := served.Front(1)
	b, _ := blocked.Front(1)
	if a.Tag-b.Tag != Unit {
		t.Errorf("the blocked queue is %d ahead, want one turn", a.Tag-b.Tag)
	}
}
