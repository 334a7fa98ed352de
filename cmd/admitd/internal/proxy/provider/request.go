package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"strings"
)

const (
	bytesPerToken = 4
	// blobTokens is the guess for an image or a file in base64.
	blobTokens = 1600
	// maxCount bounds a number of tokens from a request or a response, so that no sum or price overflows.
	maxCount = 1 << 30
)

// request is the top-level fields of a JSON request. For a duplicate name the last value wins, as at the providers.
type request map[string]json.RawMessage

func parseRequest(body []byte) (r request, err error) {
	err = json.Unmarshal(body, &r)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, fmt.Errorf("the body must be uncompressed JSON, and is invalid at byte %d", syntax.Offset)
	}
	if err != nil || r == nil {
		return nil, errors.New("the body must be a JSON object")
	}
	return r, nil
}

// parseForm returns the text fields of a multipart body, such as an upload's model. It is empty for any other body.
func parseForm(contentType string, body []byte) request {
	r := request{}
	_, params, _ := mime.ParseMediaType(contentType)
	parts := multipart.NewReader(bytes.NewReader(body), params["boundary"])
	for {
		part, err := parts.NextPart()
		if err != nil {
			return r
		}
		if part.FileName() == "" {
			text, _ := io.ReadAll(io.LimitReader(part, maxValueBytes))
			r[part.FormName()], _ = json.Marshal(string(text))
		}
	}
}

// editForm returns a multipart body with the content that edit returns for each part, or the body itself if none changes.
func (req *Request) editForm(edit func(part *multipart.Part, content []byte) ([]byte, error)) ([]byte, error) {
	var out bytes.Buffer
	var changed bool
	_, params, _ := mime.ParseMediaType(req.ContentType)
	parts, form := multipart.NewReader(bytes.NewReader(req.Body), params["boundary"]), multipart.NewWriter(&out)
	err := form.SetBoundary(params["boundary"])
	for err == nil {
		var part *multipart.Part
		part, err = parts.NextPart()
		if err != nil {
			break
		}
		content, _ := io.ReadAll(part) // NextPart repeats the error
		edited, refused := edit(part, content)
		if refused != nil {
			return nil, refused
		}
		changed = changed || !bytes.Equal(edited, content)
		w, _ := form.CreatePart(part.Header) // a Buffer does not fail
		_, _ = w.Write(edited)
	}
	switch {
	case err != io.EOF:
		return nil, fmt.Errorf("the multipart body is invalid: %w", err)
	case !changed:
		return req.Body, nil
	}
	_ = form.Close()
	return out.Bytes(), nil
}

// parse parses the body, and caches the result. If the body is not JSON, it returns the fields of a multipart form
// together with the JSON error.
func (req *Request) parse() (request, error) {
	if req.fields == nil {
		req.fields, req.notJSON = parseRequest(req.Body)
		if req.notJSON != nil {
			req.fields = parseForm(req.ContentType, req.Body)
		}
	}
	return req.fields, req.notJSON
}

// Field returns the string or number at a path such as "metadata.user_id" in the body, or "".
func (req *Request) Field(path string) string {
	r, _ := req.parse()
	names := strings.Split(path, ".")
	for _, name := range names[:len(names)-1] {
		r = r.object(name)
	}
	last := names[len(names)-1]
	return cmp.Or(r.text(last), r.number(last).String())
}

// text, number and object return an empty value for a field of another type. number also accepts a quoted number.
func (r request) text(name string) (s string) {
	if field := r[name]; field != nil {
		_ = json.Unmarshal(field, &s)
	}
	return s
}

func (r request) number(name string) (n json.Number) {
	if field := r[name]; field != nil {
		_ = json.Unmarshal(field, &n)
	}
	return n
}

func (r request) object(names ...string) request {
	for _, name := range names {
		var inner request
		if field := r[name]; field != nil && json.Unmarshal(field, &inner) == nil && inner != nil {
			return inner
		}
	}
	return request{}
}

// count returns the largest number in the named fields. A name can be nested one level, as in options.num_predict.
func (r request) count(names ...string) (most int64) {
	for _, name := range names {
		in := r
		if outer, inner, nested := strings.Cut(name, "."); nested && r[outer] != nil {
			in, name = r.object(outer), inner
		}
		n, _ := cmp.Or(in.number(name), "0").Float64()
		most = max(most, int64(min(max(n, 0), maxCount)))
	}
	return most
}

// prompts returns the number of prompts, each of which gets its own completions.
func (r request) prompts() int64 {
	var all []json.RawMessage
	if field := r["prompt"]; field == nil || json.Unmarshal(field, &all) != nil || len(all) == 0 || isDigit(all[0][0]) {
		return 1
	}
	return min(int64(len(all)), 1<<20)
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

// tokens estimates the tokens in some fields from their decoded size, or counts those that are arrays of tokens. hidden
// are the further tokens that their inline blobs would have if they were text. dense counts by the kinds of bytes: see weigh.
func (r request) tokens(names ...string) (likely, hidden, dense int64) {
	var size, blobs, quarters int
	for _, name := range names {
		field := r[name]
		if first := bytes.TrimLeft(field, "[ \t\r\n"); len(first) > 0 && isDigit(first[0]) && !bytes.Contains(field, []byte{'"'}) {
			size += bytesPerToken * bytes.Count(field, []byte{','})
		} else {
			escapes, cut, weight := measureField(name, field)
			size, blobs, quarters = size+len(field)-escapes-cut, blobs+cut, quarters+weight
		}
	}
	return int64(size/bytesPerToken + 1), int64(blobs / bytesPerToken), int64(quarters / quartersPerToken)
}

// blobKeys are the fields that hold an inline image or file, or encrypted reasoning.
var blobKeys = map[string]bool{
	"data": true, "url": true, "image_url": true, "file_data": true, "result": true, "signature": true, "encrypted_content": true,
	"thoughtSignature": true, "bytes": true, "images": true, "redactedContent": true,
}

// measureField returns how many bytes of a field's JSON should not count as text: the overhead of escapes, and the part of
// each inline blob beyond blobTokens. It also returns the field's weight. The JSON must be valid.
func measureField(name string, rest []byte) (escapes, blobs, weight int) {
	key, inList := []byte(name), false
	for first := true; ; first = false {
		before, after, found := bytes.Cut(rest, []byte{'"'})
		weight += weigh(before)
		if !found {
			return escapes, blobs, weight
		}
		end, size := measureString(after)
		text := after[:end]
		gap, isValue := bytes.CutPrefix(bytes.TrimSpace(before), []byte(":"))
		gap, isValue = bytes.TrimSpace(gap), isValue || first
		inList = (isValue && string(gap) == "[") || (inList && string(gap) == ",")
		if size > blobTokens*bytesPerToken && blobKeys[string(key)] && ((isValue && len(gap) == 0) || inList) &&
			!bytes.Contains(text, []byte(" ")) && !bytes.Contains(text, []byte(`\n`)) {
			blobs += size - blobTokens*bytesPerToken
		}
		escapes, weight, rest = escapes+len(text)-size, weight+weighString(key, text), after[end+1:]
		if !inList {
			key = text
		}
	}
}

// measureString returns the encoded and the decoded length of the valid JSON string whose opening quote precedes text.
func measureString(text []byte) (end, size int) {
	var escapes stringSize
	for quote := -1; ; {
		if quote < end {
			quote = end + bytes.IndexByte(text[end:], '"')
		}
		plain := bytes.IndexByte(text[end:quote], '\\')
		if plain < 0 {
			return quote, size + quote - end + int(escapes.bytes)
		}
		end, size = end+plain, size+plain
		length := len(`\n`)
		if text[end+1] == 'u' {
			length = len(`\u0000`)
		}
		for _, c := range text[end : end+length] {
			escapes.add(c)
		}
		end += length
	}
}
