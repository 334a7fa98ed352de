package limit

// Narrow returns the POOL buckets that some work does not take from: those with categories or a meter.
func (s *Set) Narrow() Mask {
	return s.maskOf(func(b *spec) bool { return b.categories != "" || b.meter != "" })
}

// Fixed returns the POOL buckets that have a fixed allowance instead of a refill.
func (s *Set) Fixed() Mask { return s.maskOf((*spec).fixed) }

// TakenBy returns the POOL buckets that a usage takes tokens from.
func (s *Set) TakenBy(u *Usage) Mask {
	return s.maskOf(func(b *spec) bool { return b.applies(u) && b.charge(u) > 0 })
}

func (s *Set) maskOf(selected func(*spec) bool) (m Mask) {
	for i, b := range s.pool {
		if selected(b) {
			m |= 1 << i
		}
	}
	return m
}
