package reference

import (
	"math/big"
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveSpending is one token of a sliding bucket. at is when it was spent or, once it is gone, when it came back.
type naiveSpending struct{ at admission.Instant }

// stillSpent are the tokens that were spent less than a period before an instant.
func (b *naiveBucket) stillSpent(terms naiveTerms, at admission.Instant) []naiveSpending {
	return deleteIf(b.spent, func(s naiveSpending) bool { return at.Sub(s.at) >= terms.period })
}

func (b *naiveBucket) inSpan(terms naiveTerms, at admission.Instant) int64 {
	return int64(len(b.stillSpent(terms, at)))
}

// slide forgets the tokens that have come back, so that a longer period does not count them again.
func (b *naiveBucket) slide(terms naiveTerms, at admission.Instant) {
	still := b.stillSpent(terms, at)
	for _, s := range b.spent[:len(b.spent)-len(still)] {
		b.gone = append(b.gone, naiveSpending{max(s.at.Add(terms.period), b.at+1)})
	}
	b.spent, b.at = still, at
}

// spend counts tokens from an instant on. A negative amount returns the oldest.
func (b *naiveBucket) spend(at admission.Instant, amount int64) {
	for range amount {
		b.spent = append(b.spent, naiveSpending{at})
	}
	slices.SortFunc(b.spent, func(x, y naiveSpending) int { return int(x.at - y.at) })
	b.spent = b.spent[min(max(-amount, 0), int64(len(b.spent))):]
	if amount < 0 && len(b.spent) == 0 {
		clear(b.lows)
	}
}

// unspend returns tokens that were spent at an instant, as far as they still count.
func (b *naiveBucket) unspend(at admission.Instant, amount int64) {
	for range amount {
		if i := slices.IndexFunc(b.spent, func(s naiveSpending) bool { return s.at == at }); i >= 0 {
			b.spent = slices.Delete(slices.Clone(b.spent), i, i+1)
		}
	}
}

// observeSliding counts what the provider had seen at a grant and the bucket had not, as spent with the first
// tokens from that grant on. What has come back since those is added to the provider's level.
func (b *naiveBucket) observeSliding(terms naiveTerms, at, granted admission.Instant, left int64) {
	when := at
	if i := slices.IndexFunc(b.spent, func(s naiveSpending) bool { return s.at >= granted }); i >= 0 {
		when = b.spent[i].at
		for _, s := range b.gone {
			if s.at > when && left < terms.capacity {
				left++
			}
		}
	}
	if at.Sub(granted) >= terms.period {
		left = max(left, terms.capacity)
	}
	b.spend(when, max(terms.capacity-b.inSpan(terms, at)-b.lent-max(left-b.lent, 0), 0))
}

// startSliding goes on under sliding terms. What another kind had used counts as spent now, and its grants get
// no refund.
func (b *naiveBucket) startSliding(old, now naiveTerms, at admission.Instant) {
	if !old.sliding {
		b.spend(at, ceil(b.missing))
		b.missing, b.mostUsed, b.gone = new(big.Rat), 0, nil
		clear(b.lows)
	}
	b.at = at - 1 // what a shorter period lets go comes back now
	b.slide(now, at)
}

// stopSliding turns what counts into a deficit, with a debt of at most one capacity, and returns the terms
// that go with it.
func (b *naiveBucket) stopSliding(old naiveTerms, at admission.Instant) naiveTerms {
	b.missing, b.spent = rat(min(b.inSpan(old, at), max(2*old.capacity-b.lent, 0))), nil
	old.sliding = false
	return old
}
