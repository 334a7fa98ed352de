package format

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// storedMessage is a message with generated code that encodes it, in a third of the time
// that reflection takes. That puts maps in any order.
type storedMessage interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}

// appendMessage appends a message whose size is known.
func appendMessage(b []byte, m storedMessage, size int) ([]byte, error) {
	end := len(b) + size
	b = slices.Grow(b, size)[:end]
	_, err := m.MarshalToSizedBufferVT(b[end-size:])
	return b, err
}

// appendField appends a field of so many bytes, and returns these too, to be filled in.
func appendField(b []byte, number protowire.Number, size int) (all, field []byte) {
	b = slices.Grow(b, protowire.SizeTag(number)+protowire.SizeBytes(size))
	b = protowire.AppendVarint(protowire.AppendTag(b, number, protowire.BytesType), uint64(size))
	return b[:len(b)+size], b[len(b) : len(b)+size]
}

// splitFields returns the messages in a repeated field of a message, and the message without them.
func splitFields(b []byte, number protowire.Number) (fields [][]byte, rest []byte, err error) {
	for len(b) > 0 {
		n, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return nil, nil, fmt.Errorf("%w: %w", ErrCorrupt, protowire.ParseError(size))
		}
		if n == number && kind == protowire.BytesType {
			_, field := onlyField(b[:size])
			fields = append(fields, field)
		} else {
			rest = append(rest, b[:size]...)
		}
		b = b[size:]
	}
	return fields, rest, nil
}

// onlyField returns the message that is the one field of another, or the number 0.
func onlyField(b []byte) (protowire.Number, []byte) {
	number, kind, n := protowire.ConsumeTag(b)
	if n < 0 || kind != protowire.BytesType {
		return 0, nil
	}
	field, size := protowire.ConsumeBytes(b[n:])
	if n+size != len(b) {
		return 0, nil
	}
	return number, field
}
