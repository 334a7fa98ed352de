package slab

import (
	"math"
	"math/bits"
	"slices"
)

// Ref names a record for as long as it is in its Heap, also when it is replaced. No record has the zero Ref.
type Ref uint32

const (
	pageSlots = 64
	fullPage  = math.MaxUint64
	// mostAhead bounds the room that a page gets for records that it does not have yet.
	mostAhead = 8 << 10
)

// page holds its records back to back, in the order of their slots. So a free slot takes a record of any size, and
// removing records leaves no gaps.
type page struct {
	data []byte
	// ends has where each slot's record ends in data. A free slot has an empty one.
	ends    [pageSlots]uint32
	taken   uint64
	version uint32
	// listed is the page's index in Heap.open, unless it is full. Snapshots do not read it.
	listed uint32
}

func (p *page) span(slot uint32) (from, to uint32) {
	if slot > 0 {
		from = p.ends[slot-1]
	}
	return from, p.ends[slot]
}

// Heap stores records of any size, at about 6 bytes each beyond their own.
type Heap struct {
	pages   Table[*page]
	version uint32
	// open lists the pages that have a free slot. Add fills the last.
	open []uint32
}

// At returns a record. The caller must not modify it, and it is valid until the heap changes.
func (h *Heap) At(ref Ref) []byte {
	p := *h.pages.At(uint32(ref) / pageSlots)
	from, to := p.span(uint32(ref) % pageSlots)
	return p.data[from:to]
}

// Add stores a copy of a record, which must not be a part of the heap.
func (h *Heap) Add(record []byte) Ref {
	if len(h.open) == 0 {
		h.open = append(h.open, h.pages.Add(&page{version: h.version}))
	}
	id := h.open[len(h.open)-1]
	p := h.writePage(id)
	slot := uint32(bits.TrailingZeros64(^p.taken))
	if p.taken |= 1 << slot; p.taken == fullPage {
		h.open = h.open[:len(h.open)-1]
	}
	if size := len(p.data) + len(record); size > cap(p.data) { // a bulk load allocates each page once
		p.resize(min(size*pageSlots/bits.OnesCount64(p.taken), size+mostAhead))
	}
	p.store(slot, record)
	return Ref(id*pageSlots + slot)
}

// Replace overwrites a record with a copy of another, which must not be a part of the heap.
func (h *Heap) Replace(ref Ref, record []byte) {
	id := uint32(ref) / pageSlots
	h.writePage(id).store(uint32(ref)%pageSlots, record)
	h.trim(id)
}

// Remove deletes a record.
func (h *Heap) Remove(ref Ref) {
	id, slot := uint32(ref)/pageSlots, uint32(ref)%pageSlots
	p := h.writePage(id)
	p.store(slot, nil)
	if p.taken == fullPage {
		p.listed, h.open = uint32(len(h.open)), append(h.open, id)
		if p.listed > 0 {
			h.trim(h.open[p.listed-1])
		}
	}
	if p.taken &^= 1 << slot; p.taken != 0 || len(h.open) == 1 { // one page is kept, so that a short queue allocates nothing
		h.trim(id)
		return
	}
	last := h.open[len(h.open)-1]
	h.open[p.listed], (*h.pages.At(last)).listed = last, p.listed
	h.open = h.open[:len(h.open)-1]
	h.pages.Remove(id)
}

// trim releases a page's room if it uses less than half. It spares the page that Add fills, which would grow again.
func (h *Heap) trim(id uint32) {
	if p := *h.pages.At(id); len(p.data) < cap(p.data)/2 && (len(h.open) == 0 || id != h.open[len(h.open)-1]) {
		h.writePage(id).resize(len(p.data))
	}
}

// store replaces the record of a slot.
func (p *page) store(slot uint32, record []byte) {
	from, to := p.span(slot)
	growth := len(record) - int(to-from)
	if size := len(p.data) + growth; size > cap(p.data) {
		p.resize(size + size/16)
	}
	p.data = slices.Replace(p.data, int(from), int(to), record...)
	for i := slot; i < pageSlots; i++ {
		p.ends[i] += uint32(growth)
	}
}

func (p *page) resize(room int) { p.data = append(slices.Grow([]byte(nil), room), p.data...) }

// writePage returns a page for writing, copied first if a snapshot may hold it.
func (h *Heap) writePage(id uint32) *page {
	p := *h.pages.At(id)
	if p.version != h.version {
		p = new(*p)
		p.version, p.data = h.version, slices.Clone(p.data)
		h.pages.Set(id, p)
	}
	return p
}

// Snapshot returns a copy on which only At may be called.
func (h *Heap) Snapshot() Heap {
	h.version++
	return Heap{pages: h.pages.Snapshot()}
}
