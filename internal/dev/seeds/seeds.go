// Package seeds gives random tests their seeds. They follow RAPID_SEED, as the tests that use rapid do, so one variable
// gives all of the engine's property tests new inputs:
//
//	RAPID_SEED=5000000 go test ./admission/...
package seeds

import (
	"iter"
	"os"
	"strconv"
)

// First returns RAPID_SEED, or 1 if that is not set. It panics if the value is not a number.
func First() uint64 {
	text := os.Getenv("RAPID_SEED")
	if text == "" {
		return 1
	}
	seed, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		panic("RAPID_SEED must be a whole number: " + err.Error())
	}
	return seed
}

// Range yields n consecutive seeds, starting with First.
func Range(n uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		first := First()
		for i := range n {
			if !yield(first + i) {
				return
			}
		}
	}
}
