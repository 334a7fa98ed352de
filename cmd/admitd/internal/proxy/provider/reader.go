package provider

import (
	"bytes"
	"cmp"
	"io"
	"mime"
	"net/http"
	"regexp"
)

// maxHeldBytes is the longest line of a stream that is buffered whole for editing. A longer one passes in pieces.
const maxHeldBytes = 16 << 10

// UsageReader passes the body of a response on, and finds its usage and errors.
type UsageReader struct {
	// HideUsage drops the usage event of a stream. OnError may overwrite an event that has an error.
	HideUsage bool
	OnError   func(line []byte)

	call   *Call
	status int
	header http.Header
	body   io.Reader
	// stream means that the response has events: as lines or, unless frames is nil, in AWS's binary format.
	stream bool
	frames *frames

	scanner  scanner
	response response

	// Each line of a stream is held until it is complete, and then moves to ready.
	line  []byte
	ready bytes.Buffer
	// reports and errors are the values of response.reports and response.errors before the current line.
	reports, errors int
	err             error
}

// NewUsageReader returns a reader of resp.Body. It removes the Content-Length of a text stream, because HideUsage may
// drop an event.
func NewUsageReader(c *Call, resp *http.Response) *UsageReader {
	r := &UsageReader{call: c, status: resp.StatusCode, header: resp.Header, body: resp.Body}
	if c.Kind == Plain {
		return r
	}
	r.scanner.visitor = &r.response
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if kind == eventStreamType {
		r.stream, r.frames = true, &frames{encoded: c.Endpoint == invoke}
	} else {
		r.stream = kind == "text/event-stream" || kind == "application/x-ndjson"
		if r.stream {
			resp.Header.Del("Content-Length")
			resp.ContentLength = -1
		}
	}
	r.response.stream, r.response.unbilled = r.stream, c.UnbilledFields
	r.response.tools.prices = c.ToolPrices
	if c.Endpoint == invoke {
		r.response.readBedrockHeaders(resp.Header)
	}
	return r
}

func (r *UsageReader) Read(p []byte) (int, error) {
	if r.frames != nil {
		var n int
		n, r.err = r.body.Read(p)
		r.frames.scan(p[:n], &r.scanner, &r.response)
		return n, r.err
	}
	if !r.stream {
		n, err := r.body.Read(p)
		if r.call.Generates() || (r.call.Kind != Plain && r.status >= http.StatusBadRequest) {
			r.scanner.scan(p[:n])
		}
		return n, err
	}
	for r.ready.Len() == 0 && r.err == nil {
		var n int
		n, r.err = r.body.Read(p)
		r.scanLines(p[:n])
		if r.err != nil {
			r.release()
		} else if n == 0 {
			break // the body's read deadline has passed
		}
	}
	if r.ready.Len() == 0 {
		return 0, r.err
	}
	return r.ready.Read(p)
}

func (r *UsageReader) scanLines(data []byte) {
	for part := range bytes.Lines(data) {
		r.scanner.scan(part)
		complete := part[len(part)-1] == '\n'
		if complete {
			r.scanner.restart()
		}
		r.line = append(r.line, part...)
		if complete || len(r.line) > maxHeldBytes {
			r.release()
		}
	}
}

var noChoices = regexp.MustCompile(`"choices"\s*:\s*\[\s*\]`)

// release moves the buffered line to ready. With HideUsage it drops a line that has usage but no choices, because
// callers index the choices of every chunk.
func (r *UsageReader) release() {
	if r.OnError != nil && (r.response.errors > r.errors || r.response.event.failed) {
		r.OnError(r.line)
	}
	if !r.HideUsage || r.response.reports == r.reports || !bytes.HasPrefix(r.line, []byte("data:")) || !noChoices.Match(r.line) {
		r.ready.Write(r.line)
	}
	r.line, r.reports, r.errors = r.line[:0], r.response.reports, r.response.errors
}

// billable reports whether the response's usage belongs to this call. The usage and error in a stored object belong to
// the call that created it.
func (r *UsageReader) billable() bool {
	return r.call.Generates() && (r.response.id == "" || r.response.id != r.call.lastSegment)
}

// Failed reports whether the status is an error, or the body held one, as a stream can after a status of 200.
func (r *UsageReader) Failed() bool {
	return r.status >= http.StatusBadRequest || (r.response.errors > 0 && r.billable())
}

// Stream reports whether the response has events.
func (r *UsageReader) Stream() bool { return r.stream }

// Begun reports whether the response so far shows that the model has done work: output, or usage. In a stream,
// only the final usage counts, since the first event can report the input before any work.
func (r *UsageReader) Begun() bool {
	seen := &r.response
	if r.stream {
		return seen.begun || seen.textBytes > 0 || seen.final
	}
	return seen.begun || seen.reports > 0
}

// Accepted reports whether the provider has begun the work. A stream shows that by its text, or by ending
// without an error.
func (r *UsageReader) Accepted() bool {
	return !r.Failed() && (!r.stream || r.response.textBytes > 0 || r.err == io.EOF)
}

// Thinking reports whether a stream says that it is in progress, and has no text yet. A stream that ends in this state
// was cut off, even on a server that sends no final event.
func (r *UsageReader) Thinking() bool {
	seen := &r.response
	return r.stream && r.call.Kind == Counted && !r.call.Background && seen.pending && seen.textBytes == 0 && !seen.final && !r.Failed()
}

// Input returns the input of a stream that has reported it and still runs.
func (r *UsageReader) Input() (input Usage, known bool) {
	if !r.stream || r.response.reports == 0 || r.response.final || !r.billable() {
		return input, false
	}
	input = r.response.counts.usage()
	input[Output], input[AudioOutput], input[Reasoning], input[ImageOutput] = 0, 0, 0, 0
	return input, input.AllInput() > 0
}

// Pending returns the ID of a background call whose work goes on after what has been read, or "".
func (r *UsageReader) Pending() (id string) {
	if !r.call.Background || !r.response.pending || r.Failed() {
		return ""
	}
	return r.response.id
}

// requestIDHeaders are where providers name a request.
var requestIDHeaders = []string{"X-Request-Id", "Request-Id", "X-Amzn-Requestid", "Apim-Request-Id"}

// RequestID returns the provider's ID of the request, or else that of its response, or "".
func (r *UsageReader) RequestID() string {
	for _, name := range requestIDHeaders {
		if id := r.header[name]; len(id) > 0 {
			return id[0]
		}
	}
	return r.response.id
}

// Report is the usage for which a call is charged, as read or estimated from its response.
type Report struct {
	// Usage is the usage of the call's model. Steps has the usage of Anthropic's usage.iterations, by model.
	Usage Usage
	Steps map[string]Usage
	// Model, Tier and Region are those that served the call. They may be empty.
	Model, Tier, Region string
	// Reported is false if the provider gave no usage, and Estimated true if Usage includes an estimate.
	Reported, Estimated bool
	// Unread names a field of the response that may change the bill and is not in Usage, or is "".
	Unread string
	// Tools counts the uses of the hosted tools that have a price.
	Tools  map[string]int64
	Traits Traits
	// NoWork means that the call generated no usage, as when it only read or updated a stored object.
	NoWork bool
	// WritingSeconds is how long the output took, if the server says so.
	WritingSeconds float64
}

// Total returns the usage of all models.
func (r Report) Total() Usage {
	total := r.Usage
	for _, u := range r.Steps {
		total = total.plus(u)
	}
	return total
}

// Report returns the usage so far, with an estimate of what the provider has not reported. If the response was
// abandoned before its final usage, the output counts as at least `unseen` tokens. billed is false for a failure
// without any sign of work.
func (r *UsageReader) Report(abandoned bool, unseen int64) (report Report, billed bool) {
	seen := &r.response
	if !r.billable() {
		return Report{NoWork: true}, !r.Failed()
	}
	report = Report{
		Usage: seen.counts.usage().beyond(seen.steps.inTotal), Steps: seen.steps.byModel,
		Model: seen.model, Tier: TierOf(cmp.Or(seen.tier, r.call.Tier)), Reported: seen.reports > 0,
		Region: seen.region, WritingSeconds: seen.writingMillis / 1000, Unread: seen.unread, Traits: seen.counts.traits(),
	}
	if r.call.Window > 0 { // the response names the standard tier
		report.Tier = r.call.Tier
	}
	r.addFees(&report)
	if !report.Reported {
		worked := seen.textBytes > 0 || len(report.Tools) > 0 || (r.stream && seen.begun)
		if r.Failed() && !worked {
			return report, false
		}
		report.Usage[Input] = r.call.Estimate[Input]
	}
	if abandoned && !seen.final && !r.stream {
		r.call.AssumeTools(&report)
	}
	var least int64
	if !seen.hasOutput {
		least = (seen.textBytes + bytesPerToken - 1) / bytesPerToken
	}
	if abandoned && !seen.final {
		least = max(least, unseen)
	} else if !report.Reported && !r.stream {
		least = max(least, r.call.Estimate[Output])
	}
	report.Estimated = (!seen.hasOutput || (abandoned && !seen.final)) && (r.call.Kind == Counted || report.Reported)
	report.Usage[Output] += max(least-report.Total().AllOutput(), 0)
	return report, true
}
