package provider

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"net/http"
)

// bedrockAPI is Amazon Bedrock's Converse and InvokeModel. InvokeModel's bodies have the format of the model's
// maker. The model is in the path, and inputTokens excludes cached tokens.
var bedrockAPI = api{
	name: "bedrock",
	endpoints: map[string]counted{
		"converse":        {name: converse, limit: "inferenceConfig.maxTokens"},
		"converse-stream": {name: converse, streams: true, limit: "inferenceConfig.maxTokens"},

		"invoke":                      {name: invoke},
		"invoke-with-response-stream": {name: invoke, streams: true},
	},
	prompt:    []string{"messages", "system", "toolConfig"},
	maxTokens: []string{"inferenceConfig.maxTokens"},
	usage: map[string]field{
		"usage.inputTokens": fieldInput, "usage.outputTokens": fieldOutput, "usage.totalTokens": fieldTotal,
		"usage.cacheReadInputTokens": fieldCached, "usage.cacheWriteInputTokens": fieldWritten,
		"usage.cacheDetails=1h": fieldLongInWritten,

		"usage.cacheReadInputTokenCount": fieldCached, "usage.cacheWriteInputTokenCount": fieldWritten,

		"amazon-bedrock-invocationMetrics.inputTokenCount": fieldInput, "amazon-bedrock-invocationMetrics.outputTokenCount": fieldOutput,
		"amazon-bedrock-invocationMetrics.cacheReadInputTokenCount":  fieldCached,
		"amazon-bedrock-invocationMetrics.cacheWriteInputTokenCount": fieldWritten,
	},
	ignored: []string{"usage.cacheDetails=5m"},
	fees:    []string{"amazon-bedrock-guardrailAction"},
	text:    []string{".delta*"},
	errors:  map[string]Verdict{"throttlingException": Busy, "serviceUnavailableException": Busy, "internalServerException": ServerError},
}

// readBedrockHeaders reads the tier and token counts that InvokeModel reports in headers for every model. A usage
// object in the body replaces the counts.
func (r *response) readBedrockHeaders(h http.Header) {
	r.tier = h.Get("X-Amzn-Bedrock-Service-Tier")
	if latency := h.Get("X-Amzn-Bedrock-PerformanceConfig-Latency"); latency != "" {
		r.setTier([]byte(latency))
	}
	r.counts[fieldInput] = parseCount([]byte(h.Get("X-Amzn-Bedrock-Input-Token-Count")))
	r.counts[fieldOutput] = parseCount([]byte(h.Get("X-Amzn-Bedrock-Output-Token-Count")))
	if r.counts != (counts{}) {
		r.reports, r.hasOutput = 1, !r.stream
	}
}

// ErrorBodyAt returns an error body in the format that the SDKs calling this path expect. For Bedrock's paths it adds a
// top-level message, the only field that AWS's SDKs read.
func ErrorBodyAt(p Provider, path string, e Error) []byte {
	body := p.ErrorBody(e)
	if name := endpointOf(http.MethodPost, path).row.name; name != converse && name != invoke {
		return body
	}
	fields, _ := parseRequest(body) // it is a JSON object
	fields["message"] = encode(e.Message)
	return encode(fields)
}

// An AWS event stream is binary frames: the lengths of the frame and of its headers, a checksum, the headers, a payload
// of JSON and another checksum.
const (
	eventStreamType = "application/vnd.amazon.eventstream"
	preludeBytes    = 12
	checksumBytes   = 4
	// maxChunkBytes bounds a payload of InvokeModel. A longer one passes unread.
	maxChunkBytes = 1 << 20
)

// frames extracts the payloads of an AWS event stream incrementally, in bounded memory. It does not verify checksums or
// lengths.
type frames struct {
	// head is the current frame's prelude and the start of its headers. read counts the frame's bytes seen so far.
	head []byte
	read int
	// encoded means that each payload has an event in base64, as in InvokeModel. chunk buffers the current
	// payload.
	encoded bool
	chunk   []byte
}

func (f *frames) payload(part []byte, s *scanner) {
	if f.encoded {
		f.chunk = append(f.chunk, part[:min(len(part), maxChunkBytes-len(f.chunk))]...)
	} else {
		s.scan(part)
	}
}

func (f *frames) endPayload(s *scanner) {
	if f.encoded {
		var event struct{ Bytes []byte }
		_ = json.Unmarshal(f.chunk, &event) // an invalid payload is skipped
		s.scan(event.Bytes)
		f.chunk = f.chunk[:0]
	}
	s.restart()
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
			f.payload(data[:n], s)
		default:
			n = min(len(data), frameEnd-f.read)
		}
		data, f.read = data[n:], f.read+n
		if f.read == frameEnd {
			if code := exceptionIn(f.head); code != "" {
				r.fail(code)
			}
			f.endPayload(s)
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
