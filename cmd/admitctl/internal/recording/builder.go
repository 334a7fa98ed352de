package recording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// builder adds rows to a Traffic within its limits.
type builder struct {
	*Traffic
	most        limits
	sources     map[Source]uint32
	first, last moment
	packed      []byte
}

// moment is a time, and where it was read.
type moment struct {
	unixNano int64
	file     string
	line     int
}

func (m moment) String() string {
	return fmt.Sprintf("%s (%s:%d)", time.Unix(0, m.unixNano).UTC().Format(time.RFC3339), m.file, m.line)
}

func newBuilder(meters, keys []string, most limits) *builder {
	return &builder{Traffic: &Traffic{rowMeters: meters, rowKeys: keys, served: servedCalls{}}, most: most, sources: map[Source]uint32{}}
}

func (b *builder) add(at moment, from Source, r *row) error {
	if b.Len() == 0 || at.unixNano < b.first.unixNano {
		b.first = at
	}
	if b.Len() == 0 || at.unixNano > b.last.unixNano {
		b.last = at
	}
	b.entries = append(b.entries, entry{at.unixNano, b.store(r), b.sourceIndex(from)})
	b.listContents(r)
	switch {
	case b.Len() > b.most.rows:
		return fmt.Errorf("the input exceeds the limit of %d requests; replay a shorter period", b.most.rows)
	case len(b.chunks)*chunkSize > b.most.bytes:
		return fmt.Errorf("the costs, keys and descriptors exceed the limit of %d MiB; replay a shorter period", b.most.bytes>>20)
	case len(b.Sources) > b.most.sources:
		return fmt.Errorf("the input exceeds the limit of %d combinations of file, tenant and category; check those columns, or replay a shorter period", b.most.sources)
	case time.Duration(b.last.unixNano-b.first.unixNano) > maxSpanDays*24*time.Hour:
		return fmt.Errorf("the requests span more than the limit of %d days, from %s to %s; correct or remove one of those rows", maxSpanDays, b.first, b.last)
	}
	return nil
}

func (b *builder) store(r *row) (offset uint32) {
	b.packed = r.pack(b.packed[:0])
	last := len(b.chunks) - 1
	if last < 0 || len(b.chunks[last])+len(b.packed) > chunkSize {
		b.chunks = append(b.chunks, make([]byte, 0, chunkSize))
		last++
	}
	offset = uint32(last*chunkSize + len(b.chunks[last]))
	b.chunks[last] = append(b.chunks[last], b.packed...)
	return offset
}

func (b *builder) sourceIndex(s Source) uint32 {
	i, known := b.sources[s]
	if !known {
		s.Tenant, s.Category = strings.Clone(s.Tenant), strings.Clone(s.Category) // a substring would keep its whole line in memory
		i = uint32(len(b.Sources))
		b.sources[s], b.Sources = i, append(b.Sources, s)
	}
	return i
}

// listContents keeps Meters, Keys and HasDurations up to date.
func (b *builder) listContents(r *row) {
	b.HasDurations = b.HasDurations || r.duration != admission.Absent
	for i, meter := range b.rowMeters {
		if r.amounts[1+i].estimate != admission.Absent && !slices.Contains(b.Meters, meter) {
			b.Meters = append(b.Meters, meter)
		}
	}
	for i, key := range b.rowKeys {
		if r.keys[i] != "" && !slices.Contains(b.Keys, key) {
			b.Keys = append(b.Keys, key)
		}
	}
}

func (b *builder) finish() *Traffic {
	slices.SortFunc(b.entries, func(x, y entry) int {
		return cmp.Or(cmp.Compare(x.unixNano, y.unixNano), cmp.Compare(x.offset, y.offset))
	})
	b.Start = time.Unix(0, b.first.unixNano).UTC()
	return b.Traffic
}
