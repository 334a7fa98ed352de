package client

import "math"

// Amounts maps meter or bucket names to tokens, as in &Amounts{"input": 3000}. Structs
// hold it by pointer so that they stay comparable. Do not change it during a call.
type Amounts map[string]int64

// Map returns the amounts, or nil if a is nil.
func (a *Amounts) Map() map[string]int64 {
	if a == nil {
		return nil
	}
	return *a
}

// optionalAmounts returns nil for an empty map.
func optionalAmounts(m map[string]int64) *Amounts {
	if len(m) == 0 {
		return nil
	}
	return (*Amounts)(&m)
}

// Keys maps the keys of a pool's KEY buckets to values, as in &Keys{"user": "u7"}. Like
// [Amounts], it is held by pointer. Do not change it during a call.
type Keys map[string]string

// Map returns the keys, or nil if k is nil.
func (k *Keys) Map() map[string]string {
	if k == nil {
		return nil
	}
	return *k
}

// Money returns an amount in currency units, such as 0.25, in the millionths that the meter money counts.
func Money(units float64) int64 { return int64(math.Round(units * 1e6)) }
