package usage

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// This file packs a row into a string:
//
//	row     = length, key, totals
//	key     = tenant, category and keys, each as a text
//	text    = length<<formBits | form, bytes
//	totals  = numbers, then each meter's name and numbers
//	numbers = a bit for each number that is not 0, then those numbers
//
// All integers are varints. A row is packed without reference to any other, so its size depends only on its content.
// The memory account charges that size: the format is never stored, but a change to it is a change of a decision.

// The forms of a text. IDs are most of a row, and are often hexadecimal, which takes half the space as bytes. Two texts
// of the same form sort as their packed bytes do.
const (
	plainText = iota
	hexText
	uuidText

	formBits = 2
	// shortestHex keeps short numbers plain, because texts of different forms are slower to compare.
	shortestHex = 16
	uuidLayout  = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
)

// A row needs no allocation for scratch space up to these sizes.
const (
	usualRowBytes = 256
	usualMeters   = 8
)

// lowerHex has a bit for each of 0 to 9 and a to f, counted from '0'. Comparisons would mispredict on random IDs.
const lowerHex uint64 = 0x3ff | 0x3f<<('a'-'0')

func formOf(s string) (form int) {
	switch {
	case len(s) == len(uuidLayout) && s[8] == '-':
		form = uuidText
	case len(s) >= shortestHex && len(s)%2 == 0:
		form = hexText
	default:
		return plainText
	}
	for i := range len(s) {
		if form == uuidText && uuidLayout[i] == '-' {
			if s[i] != '-' {
				return plainText
			}
		} else if lowerHex>>(s[i]-'0')&1 == 0 {
			return plainText
		}
	}
	return form
}

func appendText(b []byte, s string) []byte {
	form := formOf(s)
	if form == plainText {
		return append(binary.AppendUvarint(b, uint64(len(s))<<formBits), s...)
	}
	b = binary.AppendUvarint(b, uint64((len(s)-strings.Count(s, "-"))/2<<formBits|form))
	value := func(digit byte) byte { return digit&0xf + digit>>6*9 }
	for i := 0; i < len(s); i += 2 {
		if s[i] == '-' {
			i++
		}
		b = append(b, value(s[i])<<4|value(s[i+1]))
	}
	return b
}

func packKey(k Key) string {
	return string(appendText(appendText(appendText(make([]byte, 0, usualRowBytes), k.Tenant), k.Category), string(k.Keys)))
}

// numbers lists the usual ones first, because the first seven bits take one byte.
func (t *Totals) numbers() [10]*int64 {
	return [...]*int64{&t.Grants, &t.Done, &t.Cost, &t.SlotMicros, &t.Failed, &t.Throttled, &t.NotStarted, &t.Expired, &t.ExpiredCost, &t.EstimatedCost}
}

func (m *Meter) numbers() [3]*int64 { return [...]*int64{&m.Amount, &m.Expired, &m.Estimated} }

// shortMeters are the meters whose names are packed as their index. Any other name follows the index 0.
func shortMeters() [5]string { return [...]string{"", "cache_read", "input", "money", "output"} }

func appendNumbers(b []byte, numbers []*int64) []byte {
	var present uint64
	for i, n := range numbers {
		if *n != 0 {
			present |= 1 << i
		}
	}
	b = binary.AppendUvarint(b, present)
	for _, n := range numbers {
		if *n != 0 {
			b = binary.AppendVarint(b, *n)
		}
	}
	return b
}

// appendRow appends the row with a packed key.
func appendRow(b []byte, key string, t *Totals) []byte {
	numbers, names := t.numbers(), shortMeters()
	body := appendNumbers(append(make([]byte, 0, usualRowBytes), key...), numbers[:])
	for _, m := range t.Meters {
		index, numbers := max(slices.Index(names[:], m.Name), 0), m.numbers()
		body = append(body, byte(index))
		if index == 0 {
			body = appendText(body, m.Name)
		}
		body = appendNumbers(body, numbers[:])
	}
	return append(binary.AppendUvarint(b, uint64(len(body))), body...)
}

// reader is packed data that has not been read yet. Only this package writes such data, so it is never malformed.
type reader string

func (r *reader) uvarint() (n uint64) {
	for shift := 0; ; shift += 7 {
		c := (*r)[0]
		*r = (*r)[1:]
		n |= uint64(c&0x7f) << shift
		if c < 0x80 {
			return n
		}
	}
}

func (r *reader) take(n uint64) reader {
	taken := (*r)[:n]
	*r = (*r)[n:]
	return taken
}

// row returns the key and totals of the next row.
func (r *reader) row() reader { return r.take(r.uvarint()) }

// text is a packed text.
type text struct {
	form  uint64
	bytes string
}

func (r *reader) text() text {
	header := r.uvarint()
	return text{header & (1<<formBits - 1), string(r.take(header >> formBits))}
}

func (t text) appendUnpacked(b []byte) []byte {
	if t.form == plainText {
		return append(b, t.bytes...)
	}
	const digits = "0123456789abcdef"
	start := len(b)
	for i := range len(t.bytes) {
		if t.form == uuidText && uuidLayout[len(b)-start] == '-' {
			b = append(b, '-')
		}
		b = append(b, digits[t.bytes[i]>>4], digits[t.bytes[i]&0xf])
	}
	return b
}

// unpack returns the text, which may share the memory of its block.
func (t text) unpack() string {
	if t.form == plainText {
		return t.bytes
	}
	return string(t.appendUnpacked(make([]byte, 0, 64)))
}

// compareKeys compares the packed keys with which a and b begin, in the order of rowLess.
func compareKeys(a, b reader) (order int) {
	for range 3 {
		if x, y := a.text(), b.text(); x.form == y.form {
			order = strings.Compare(x.bytes, y.bytes)
		} else {
			order = bytes.Compare(x.appendUnpacked(make([]byte, 0, 64)), y.appendUnpacked(make([]byte, 0, 64)))
		}
		if order != 0 {
			break
		}
	}
	return order
}

func (r *reader) numbers(into []*int64) {
	present := r.uvarint()
	for i, n := range into {
		*n = 0
		if present&(1<<i) != 0 {
			zigzag := r.uvarint()
			*n = int64(zigzag>>1) ^ -int64(zigzag&1)
		}
	}
}

// totals unpacks the rest of a row, after its key. It appends the meters to meters.
func (r reader) totals(meters []Meter) (t Totals) {
	numbers := t.numbers()
	r.numbers(numbers[:])
	for r != "" {
		m := Meter{Name: shortMeters()[r.uvarint()]}
		if m.Name == "" {
			m.Name = r.text().unpack()
		}
		numbers := m.numbers()
		r.numbers(numbers[:])
		meters = append(meters, m)
	}
	t.Meters = meters
	return t
}
