// Package reserve adds up what earlier work has set aside of one limit.
package reserve

import (
	"cmp"
	"slices"
)

// Place is a position in a tenant's order: by lane, then by arrival. The zero Arrival is the front of a lane.
type Place struct {
	Rank    int
	Arrival uint64
	// Entry puts a due entry behind a waiter with the same Arrival.
	Entry bool
}

func (p Place) compare(o Place) int {
	switch c := cmp.Or(cmp.Compare(p.Rank, o.Rank), cmp.Compare(p.Arrival, o.Arrival)); {
	case c != 0 || p.Entry == o.Entry:
		return c
	case p.Entry:
		return 1
	}
	return -1
}

// SetAside is the amount that the work at a place keeps from later work.
type SetAside struct {
	Place
	Amount int64
}

// Ledger returns the sum of the set-asides before any place in logarithmic time.
type Ledger struct {
	// totals is in order, and each Amount includes those before it.
	totals []SetAside
}

// NewLedger takes over a slice of set-asides. Their sums stop at most.
func NewLedger(all []SetAside, most int64) *Ledger {
	slices.SortFunc(all, func(a, b SetAside) int { return a.compare(b.Place) })
	sum := int64(0)
	for i := range all {
		sum = min(sum+all[i].Amount, most)
		all[i].Amount = sum
	}
	return &Ledger{all}
}

// Before returns what is set aside ahead of a place.
func (l *Ledger) Before(at Place) int64 {
	i, _ := slices.BinarySearchFunc(l.totals, at, SetAside.compare)
	if i == 0 {
		return 0
	}
	return l.totals[i-1].Amount
}

// Between returns what is set aside from one place up to another, which is left out.
func (l *Ledger) Between(from, to Place) int64 { return l.Before(to) - l.Before(from) }
