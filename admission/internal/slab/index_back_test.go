package slab

import (
	"encoding/binary"
	"slices"
	"testing"
)

func TestBeforeYieldsEveryEarlierRecord(t *testing.T) {
	var s numbered
	var added []Ref
	const rows = 3 * leafRefs
	for key := range rows {
		var c Cursor
		for _, sought := range []int{0, key / 2, key} {
			s.index.Seek(&c, s.key(sought))
			got := slices.Collect(s.index.Before(c))
			if slices.Reverse(got); !slices.Equal(got, added[:sought]) {
				t.Fatalf("of %d records, %d come before key %d", key, len(got), sought)
			}
		}
		added = append(added, s.heap.Add(binary.LittleEndian.AppendUint32(nil, uint32(key))))
		s.index.Insert(c, added[key])
	}
}
