package provider

import (
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/admitd/admit/internal/objectid"
)

// TagIDs changes the response to a call with this path and method, so that tagged(id) replaces each ID of an owned
// object. It holds back only an unfinished string, so no event of a stream is delayed.
func (p OwnedPath) TagIDs(method string, resp *http.Response, tagged func(id string) string) {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	t := &idTagger{ReadCloser: resp.Body, path: p, deletes: method == http.MethodDelete, tagged: tagged, stream: kind == "text/event-stream"}
	t.scanner.visitor = t
	resp.Body, resp.ContentLength = t, -1
	resp.Header.Del("Content-Length")
}

// idTagger is the body that TagIDs installs, and its scanner's visitor.
type idTagger struct {
	io.ReadCloser
	path            OwnedPath
	tagged          func(id string) string
	stream, deletes bool
	scanner         scanner
	// scanned has the bytes that Read has not returned yet. It ends with the last byte that the scanner got.
	scanned bytes.Buffer
	err     error
}

func (t *idTagger) Read(p []byte) (int, error) {
	for t.ready() == 0 && t.err == nil && len(p) > 0 {
		var n int
		n, t.err = t.ReadCloser.Read(p)
		for line := range bytes.Lines(p[:n]) {
			t.scanLine(line)
		}
	}
	if t.ready() == 0 {
		return 0, t.err
	}
	return t.scanned.Read(p[:min(len(p), t.ready())])
}

// ready returns how many scanned bytes can no longer change.
func (t *idTagger) ready() int {
	if t.err == nil && t.scanner.inString && len(t.scanner.start) < maxValueBytes {
		return max(t.scanned.Len()-len(t.scanner.start), 0)
	}
	return t.scanned.Len()
}

// scanLine scans a line, or part of one. It stops at each quote, so that value finds its string at the end of t.scanned.
func (t *idTagger) scanLine(line []byte) {
	for part := range bytes.SplitAfterSeq(line, []byte{'"'}) {
		t.scanned.Write(part)
		t.scanner.scan(part)
	}
	if t.stream && line[len(line)-1] == '\n' {
		t.scanner.restart()
	}
}

// resultsURL is where Anthropic's SDKs fetch a batch's results. Without its host, they fetch them through the proxy.
var resultsURL = regexp.MustCompile(`/v1/messages/batches/([\w-]+)/results$`)

func (t *idTagger) value(path, start []byte, size int64) {
	if size <= 0 || len(start) >= maxValueBytes || len(start) >= t.scanned.Len() { // the start of a longer ID could be another object's ID
		return
	}
	if !t.hasPlainKeys(path) {
		return
	}
	field, value := foldField(string(path)), string(start)
	if strings.Contains(value, `\`) && json.Unmarshal(slices.Concat([]byte{'"'}, start, []byte{'"'}), &value) != nil {
		return
	}
	switch {
	case field == ".resultsurl" && resultsURL.MatchString(value):
		value = "/v1/messages/batches/" + t.tagged(resultsURL.FindStringSubmatch(value)[1]) + "/results"
	case t.path.inResponse(field, value, t.deletes):
		before, id, after := objectid.Split(value)
		value = before + t.tagged(id) + after
	default:
		return
	}
	quoted, _ := json.Marshal(value)
	t.scanned.Truncate(t.scanned.Len() - len(start) - 1)
	t.scanned.Write(quoted[1:])
}

// hasPlainKeys is false if a key has a dot, or the last was cut short. Such a key of the caller's could pass for an ID's.
func (t *idTagger) hasPlainKeys(path []byte) bool {
	objects := 0
	for _, in := range t.scanner.open {
		if in.object {
			objects++
		}
	}
	return bytes.Count(path, []byte{'.'}) == objects && len(path)-bytes.LastIndexByte(path, '.') <= maxKeyBytes
}

func (*idTagger) endObject([]byte) {}
