package provider

import (
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"slices"
)

// TagIDs changes a response so that tag(id) follows each ID of an owned object (see OwnedPath). It holds nothing back,
// so a stream is not delayed. The tag must need no escapes in JSON.
func TagIDs(resp *http.Response, tag func(id string) string) {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	t := &idTagger{ReadCloser: resp.Body, tag: tag, stream: kind == "text/event-stream"}
	t.scanner.visitor = t
	resp.Body, resp.ContentLength = t, -1
	resp.Header.Del("Content-Length")
}

// idTagger is the body that TagIDs installs, and its scanner's visitor.
type idTagger struct {
	io.ReadCloser
	tag     func(id string) string
	stream  bool
	scanner scanner
	// found is the ID that the last scanned quote has closed, or "".
	found string
	ready bytes.Buffer
	err   error
}

func (t *idTagger) Read(p []byte) (int, error) {
	if t.ready.Len() == 0 && t.err == nil {
		var n int
		n, t.err = t.ReadCloser.Read(p)
		for line := range bytes.Lines(p[:n]) {
			t.copyLine(line)
		}
	}
	if t.ready.Len() == 0 {
		return 0, t.err
	}
	return t.ready.Read(p)
}

// copyLine copies a line, or part of one, to t.ready, and inserts a tag before the closing quote of each ID.
func (t *idTagger) copyLine(line []byte) {
	for part := range bytes.SplitAfterSeq(line, []byte{'"'}) {
		t.scanner.scan(part)
		if t.found == "" {
			t.ready.Write(part)
			continue
		}
		t.ready.Write(part[:len(part)-1])
		t.ready.WriteString(t.tag(t.found) + `"`)
		t.found = ""
	}
	if t.stream && line[len(line)-1] == '\n' {
		t.scanner.restart()
	}
}

func (t *idTagger) value(path, start []byte, size int64) {
	path, _ = cutAny(path, ".response.", ".interaction.", ".")
	switch string(path) {
	case "id", "response_id", "interaction_id", "previous_response_id", "previous_interaction_id", "conversation", "conversation.id":
		if size > 0 && len(start) < maxValueBytes { // the start of a longer ID could be another object's ID
			_ = json.Unmarshal(slices.Concat([]byte{'"'}, start, []byte{'"'}), &t.found) // an invalid ID gets no tag
		}
	}
}

func (*idTagger) endObject([]byte) {}
