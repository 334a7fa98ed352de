package provider

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// awsFrame encodes an event, or an exception, of that type.
func awsFrame(kind, payload string) []byte {
	message := "event"
	if strings.HasSuffix(kind, "Exception") {
		message = "exception"
	}
	var headers []byte
	for _, h := range [][2]string{{":" + message + "-type", kind}, {":content-type", "application/json"}, {":message-type", message}} {
		headers = append(append(append(headers, byte(len(h[0]))), h[0]...), 7)
		headers = append(binary.BigEndian.AppendUint16(headers, uint16(len(h[1]))), h[1]...)
	}
	checked := func(b []byte) []byte { return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)) }
	prelude := binary.BigEndian.AppendUint32(nil, uint32(preludeBytes+len(headers)+len(payload)+checksumBytes))
	prelude = checked(binary.BigEndian.AppendUint32(prelude, uint32(len(headers))))
	return checked(append(append(prelude, headers...), payload...))
}

func TestBrokenFramesPassAndKeepTheUsageBeforeThem(t *testing.T) {
	length := rapid.OneOf(rapid.Uint32Range(0, 200), rapid.Uint32(), rapid.SampledFrom([]uint32{math.MaxInt32, math.MaxInt32 + 1, math.MaxUint32}))
	rapid.Check(t, func(t *rapid.T) {
		body := awsFrame("metadata", `{"usage":{"inputTokens":5,"outputTokens":9}}`)
		for range rapid.IntRange(1, 4).Draw(t, "frames") {
			frame := awsFrame("throttlingException", strings.Repeat(`{"message":"No"}`, rapid.IntRange(0, 100).Draw(t, "size")))
			binary.BigEndian.PutUint32(frame, length.Draw(t, "frame"))
			binary.BigEndian.PutUint32(frame[4:], length.Draw(t, "headers"))
			body = append(body, frame[:rapid.IntRange(0, len(frame)).Draw(t, "end")]...)
		}
		r, out := read(Call{}, eventStreamType, iotest.HalfReader(bytes.NewReader(body)))
		if out != string(body) || r.total() != (Usage{Input: 5, Output: 9}) || len(r.frames.head) > maxValueBytes {
			t.Fatalf("got %v and %d of %d bytes, and holds %d", r.total(), len(out), len(body), len(r.frames.head))
		}
	})
}
