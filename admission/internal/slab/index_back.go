package slab

import (
	"iter"
	"slices"
)

// Before yields the records before a cursor that Seek has set, the nearest first. The loop must not change the index.
func (x *Index) Before(c Cursor) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		if x.length == 0 {
			return
		}
		for i, l := range slices.Backward(x.leaves[:c.leaf+1]) {
			if i == int(c.leaf) {
				l.refs = l.refs[:c.at]
			}
			for _, ref := range slices.Backward(l.refs) {
				if !yield(ref) {
					return
				}
			}
		}
	}
}
