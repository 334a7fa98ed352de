package provider

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// maxStepModels limits the distinct models in one response's steps. Steps of further models are counted under the
// call's model.
const maxStepModels = 16

// response is the scanner's visitor that collects a response's usage, model and errors. It looks only at the paths
// where providers put those, since the model or the caller can choose the keys elsewhere.
type response struct {
	stream                  bool
	id, model, tier, region string
	// pending means that its last status was that of work in progress.
	pending bool
	// counts has the last value of each field.
	counts counts
	// unread names a field that may change the bill and that the proxy cannot price.
	unread string
	// unbilled is the call's UnbilledFields.
	unbilled []string
	tools    toolCounter
	// steps holds Anthropic's usage.iterations, from the last usage object that had any.
	steps steps
	// reports counts the reports of usage that have a count above 0. hasOutput means that the last one covered all
	// output so far, and final that it also counted some output and came after the last text.
	reports          int
	hasOutput, final bool
	// textBytes is the size of the text that a stream has generated.
	textBytes int64
	// begun means that the response has announced its first output.
	begun bool
	// errors counts the events with an error.
	errors  int
	failure failure

	event event
	// writingMillis is the server's own time from the first token to the last.
	writingMillis float64
}

// event is what is known of the current JSON document.
type event struct {
	update          update
	step            step
	steps           steps
	reports, failed bool
	// counted means that the event has token counts outside a usage object.
	counted bool
	// billedSearches is OpenAI's own count of the web searches that it bills, or nil.
	billedSearches *int64
	announces      announcement
	// item is the current object in a list, and items the totals of the event's lists.
	item    item
	items   update
	failure failure
	// textPath and text are its last text, which some servers repeat under a second name.
	textPath, text []byte
}

// step is one of Anthropic's usage.iterations.
type step struct {
	update
	kind, model string
}

type steps struct {
	byModel map[string]Usage
	// inTotal is the part that the top-level counts include.
	inTotal Usage
}

func (s *steps) add(next *step) {
	if s.byModel == nil {
		s.byModel = map[string]Usage{}
	}
	if _, known := s.byModel[next.model]; !known && len(s.byModel) >= maxStepModels {
		next.model = ""
	}
	u := next.counts.usage()
	s.byModel[next.model] = s.byModel[next.model].plus(u)
	if next.kind == "message" || next.kind == "fallback_message" {
		s.inTotal = s.inTotal.plus(u)
	}
}

// cutAny removes the first of the prefixes that path starts with, and reports whether there was one.
func cutAny(path []byte, prefixes ...string) (rest []byte, found bool) {
	for _, p := range prefixes {
		if len(path) >= len(p) && string(path[:len(p)]) == p {
			return path[len(p):], true
		}
	}
	return path, false
}

// unwrap removes a path's leading dot, and the wrapper in which a stream's event carries a whole response, such as
// ".response.".
func (r *response) unwrap(path []byte) []byte {
	// Gemini's interactions report their usage so far in any event. Outside a stream, metadata is the caller's.
	if _, found := cutAny(path, ".metadata.total_usage"); found && r.stream {
		return path[len(".metadata.total_"):]
	}
	rest, _ := cutAny(path, ".response.", ".message.", ".interaction.", ".")
	return rest
}

func (r *response) value(path, start []byte, size int64) {
	if size < 0 && string(start) == "null" {
		return
	}
	whole := path
	path = r.unwrap(path)
	if r.event.item.value(path, start) && isUsage(path) {
		return
	}
	if isUsage(path) {
		r.usageValue(path, start)
		return
	}
	switch e := &r.event; string(path) {
	case "id", "responseId":
		setString(&r.id, start)
	case "model", "modelVersion":
		setString(&r.model, start)
	case "service_tier":
		setString(&r.tier, start)
	case "serviceTier.type", "performanceConfig.latency":
		r.setTier(start)
	case "tool_usage.web_search.num_requests":
		e.billedSearches = new(parseCount(start))
	case "status":
		r.pending = string(start) == "queued" || string(start) == "in_progress"
	case "timings.predicted_ms":
		r.writingMillis, _ = strconv.ParseFloat(string(start), 64)
	case "eval_duration":
		nanos, _ := strconv.ParseFloat(string(start), 64)
		r.writingMillis = nanos / 1e6
	case "error":
		e.failed = e.failed || size > 0
		e.failure.addMessage(start)
	case "object":
		e.failed = e.failed || string(start) == "error"
	case "type":
		e.failed = e.failed || string(start) == "error"
		e.announces.read(path, start)
	case "code", "error_type", "error.code", "error.type", "error.status", "error.details.error_code":
		e.failure.addCode(string(start))
	case "message", "error.message":
		e.failure.addMessage(start)
	case "error.details.retryDelay":
		e.failure.addDelay(start)
	default:
		if size < 0 {
			e.counted = r.count(&e.update, path, start) || e.counted
			if isOtherUsage(path) {
				r.noteUnknownCount(path, start)
			}
		} else if !isText(whole) {
			e.announces.read(path, start)
			if slices.Contains(known.fees, string(path)) {
				r.noteUnread(path, start)
			}
			r.noteToolSign(path, start)
			r.begun = r.begun || slices.Contains(known.begins, string(path))
		} else if size > 0 && (bytes.Equal(path, e.textPath) || !bytes.Equal(start, e.text)) {
			r.textBytes += size
			e.textPath, e.text = append(e.textPath[:0], path...), append(e.text[:0], start...)
		}
	}
}

// setString does not allocate for a value that each event repeats.
func setString(s *string, to []byte) {
	if *s != string(to) {
		*s = string(to)
	}
}

// notText are the keys in a delta whose value the model did not write.
var notText = map[string]bool{
	"role": true, "type": true, "id": true, "format": true, "stop_reason": true, "data": true, "url": true, "mimeType": true,
	"signature": true, "thoughtSignature": true, "encrypted_content": true, "encrypted_index": true, "cited_text": true,
	"mime_type": true, "uri": true, "redactedContent": true, "bytes": true,
}

// isText reports whether a path holds newly generated text. It accepts only deltas, because other fields repeat all the
// text so far.
func isText(path []byte) bool {
	for _, row := range known.text {
		prefix, open := strings.CutSuffix(row, "*")
		if rest, found := cutAny(path, prefix); found && (open || len(rest) == 0) {
			return !notText[string(path[bytes.LastIndexByte(path, '.')+1:])]
		}
	}
	return false
}

// fail records an error that is not in the JSON.
func (r *response) fail(code string) {
	r.errors++
	r.failure.addCode(code)
}

func (r *response) endObject(path []byte) {
	e, inner := &r.event, r.unwrap(path)
	r.endItem(inner)
	switch string(inner) {
	case "usage.iterations":
		e.steps.add(&e.step)
		e.step = step{}
	case "usage", "usageMetadata":
		e.update.applyTo(&r.counts)
		if e.reports {
			r.reports++
			r.hasOutput = string(path) != ".message.usage" // Anthropic's first event has only the input
		}
		if e.steps.byModel != nil {
			r.steps = e.steps
		}
	case "error":
		e.failed = true
	case "":
		r.endEvent()
	}
}

func (r *response) endEvent() {
	e := &r.event
	e.update.applyTo(&r.counts)
	e.items.applyTo(&r.counts)
	r.tools.announce(e.announces)
	r.tools.endEvent()
	if e.billedSearches != nil {
		if *e.billedSearches < r.counts[fieldSearches] { // the searches left out of it have an unknown price
			r.unread = "discounted searches"
		}
		r.counts[fieldSearches] = *e.billedSearches
	}
	if e.counted {
		r.reports++
		r.hasOutput = true
	}
	switch {
	case len(e.text) > 0:
		r.final, r.hasOutput = false, r.hasOutput && e.reports
	case e.reports:
		r.final = r.hasOutput && r.counts[fieldOutput] > 0
	}
	if e.failed {
		r.errors++
		r.failure.merge(e.failure)
	}
	*e = event{textPath: e.textPath[:0], text: e.text[:0]}
}
