package format

import "slices"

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
