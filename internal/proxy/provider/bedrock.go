package provider

import (
	"bytes"
	"encoding/binary"
)

// bedrockAPI is Amazon Bedrock's Converse. The model is in the path, and inputTokens leaves out the cached ones.
var bedrockAPI = api{
	name: "bedrock",
	endpoints: map[string]counted{
		"converse":        {name: "converse"},
		"converse-stream": {name: "converse", streams: true},
	},
	prompt:    []string{"messages", "system", "toolConfig"},
	maxTokens: []string{"inferenceConfig.maxTokens"},
	usage: map[string]field{
		"usage.inputTokens": fieldInput, "usage.outputTokens": fieldOutput, "usage.totalTokens": fieldTotal,
		"usage.cacheReadInputTokens": fieldCached, "usage.cacheWriteInputTokens": fieldWritten,
		"usage.cacheDetails=1h": fieldLongInWritten,
	},
	text:   []string{".delta*"},
	errors: map[string]Verdict{"throttlingException": Busy, "serviceUnavailableException": Busy, "internalServerException": ServerError},
}

// An AWS event stream is binary frames: the lengths of the frame and of its headers, a checksum, the headers, a payload
// of JSON and another checksum.
const (
	eventStreamType = "application/vnd.amazon.eventstream"
	preludeBytes    = 12
	checksumBytes   = 4
)

// frames finds the payloads of an event stream that passes in pieces, in constant memory. It checks nothing.
type frames struct {
	// head is the current frame's prelude and the start of its headers, and read how much of the frame has passed.
	head []byte
	read int
}

func (f *frames) scan(data []byte, s *scanner, r *response) {
	for len(data) > 0 {
		headEnd, frameEnd := preludeBytes, preludeBytes+1
		if f.read >= preludeBytes {
			headEnd += int(binary.BigEndian.Uint32(f.head[4:]))
			frameEnd = max(int(binary.BigEndian.Uint32(f.head)), headEnd+checksumBytes)
		}
		var n int
		switch {
		case f.read < headEnd:
			n = min(len(data), headEnd-f.read)
			f.head = append(f.head, data[:min(n, maxValueBytes-len(f.head))]...)
		case f.read < frameEnd-checksumBytes:
			n = min(len(data), frameEnd-checksumBytes-f.read)
			s.scan(data[:n])
		default:
			n = min(len(data), frameEnd-f.read)
		}
		if data, f.read = data[n:], f.read+n; f.read == frameEnd {
			if code := exceptionIn(f.head); code != "" {
				r.fail(code)
			}
			s.restart()
			f.head, f.read = f.head[:0], 0
		}
	}
}

// exceptionIn returns the type of an error that a frame's headers name, or "".
func exceptionIn(headers []byte) string {
	const stringType = "\x07"
	_, value, found := bytes.Cut(headers, []byte(":exception-type"+stringType))
	if !found || len(value) < 2 {
		return ""
	}
	return string(value[2:min(2+int(binary.BigEndian.Uint16(value)), len(value))])
}
