package reference

import (
	"math/big"

	"github.com/admitd/admit/admission"
)

func lesser(a, b *big.Rat) *big.Rat {
	if a.Cmp(b) < 0 {
		return a
	}
	return b
}

// refund returns unspent tokens, at most the lowest deficit since their grant, and
// corrects the other permits' lows as if those tokens had never been charged.
func (b *naiveBucket) refund(terms naiveTerms, at, granted admission.Instant, fence, unspent int64) {
	b.settle(terms, at)
	if b.lows[fence] == nil { // it was granted before the bucket began to slide
		return
	} else if terms.sliding {
		b.unspend(granted, unspent)
		return
	}
	back := lesser(rat(unspent), b.lows[fence])
	rest := new(big.Rat).Sub(b.lows[fence], back)
	if b.excess > 0 { // a fixed allowance has no fractions
		b.missing = new(big.Rat).Add(b.missing, rat(ceil(back)-b.beyondExcess(ceil(back))))
	}
	b.missing = new(big.Rat).Sub(b.missing, back)
	for other, low := range b.lows {
		if other < fence {
			b.lows[other] = lesser(low, rest)
		} else {
			b.lows[other] = new(big.Rat).Sub(low, back)
		}
	}
}

// grantFence is the fence of the grant that charged the permit.
func (p *naivePermit) grantFence() int64 {
	if p.whole != nil {
		return p.whole.fence
	}
	return p.fence
}
