package slab

import (
	"encoding/binary"
	"math/bits"
)

// This file writes and reads the fields of a record. Records exist only in memory, so their format can change freely.

// AppendText appends a string with its length.
func AppendText[T ~string](record []byte, text T) []byte {
	return append(binary.AppendUvarint(record, uint64(len(text))), text...)
}

// AppendSparse appends up to 64 numbers. Each takes one bit if it is 0, and none if all after it are 0 too.
func AppendSparse(record []byte, numbers ...int64) []byte {
	var present uint64
	for i, n := range numbers {
		if n != 0 {
			present |= 1 << i
		}
	}
	record = binary.AppendUvarint(record, present)
	for ; present != 0; present &= present - 1 {
		record = binary.AppendVarint(record, numbers[bits.TrailingZeros64(present)])
	}
	return record
}

// Reader is the part of a record that has not been read.
type Reader []byte

// Uvarint reads what binary.AppendUvarint wrote.
func (r *Reader) Uvarint() uint64 {
	if n := (*r)[0]; n < 0x80 { // as most are
		*r = (*r)[1:]
		return uint64(n)
	}
	return r.longUvarint()
}

func (r *Reader) longUvarint() uint64 {
	n, size := binary.Uvarint(*r)
	*r = (*r)[size:]
	return n
}

// Uint64 reads what binary.LittleEndian.AppendUint64 wrote.
func (r *Reader) Uint64() uint64 {
	n := binary.LittleEndian.Uint64(*r)
	*r = (*r)[8:]
	return n
}

// Text reads what AppendText wrote. The result is a part of the record.
func (r *Reader) Text() []byte {
	size := r.Uvarint()
	text := (*r)[:size]
	*r = (*r)[size:]
	return text
}

// String reads a copy of the next bytes.
func (r *Reader) String(size int64) string {
	text := (*r)[:size]
	*r = (*r)[size:]
	return string(text)
}

// Sparse reads what AppendSparse wrote into numbers, which must be all 0.
func (r *Reader) Sparse(numbers []int64) {
	for present := r.Uvarint(); present != 0; present &= present - 1 {
		n, size := binary.Varint(*r)
		numbers[bits.TrailingZeros64(present)], *r = n, (*r)[size:]
	}
}

// CompareText is strings.Compare for a part of a record. It does not allocate, as a conversion for that function would.
func CompareText(text []byte, to string) int {
	if string(text) == to {
		return 0
	}
	if string(text) < to {
		return -1
	}
	return 1
}
