package provider

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/url"
	"slices"
	"strings"

	"github.com/admitd/admit/internal/objectid"
	"github.com/admitd/admit/internal/textfile"
)

// An Untag returns the provider's ID for one that a request has, or false if that is not the tenant's.
type Untag func(tagged string) (id string, ok bool)

// NotOwnedError is an ID in a request that an Untag has refused.
type NotOwnedError struct{ Field, ID string }

func (e *NotOwnedError) Error() string { return fmt.Sprintf("%.64s %.128q", e.Field, e.ID) }

var errUnreadBatch = errors.New("the proxy cannot check a batch file that is uploaded in pieces, and tenants share this account; " +
	"send the requests inline, or at OpenAI as one file to /v1/files, within max_body_bytes")

// UntagIDs replaces the ID of each owned object that the body names, also in duplicate fields. It keeps all other bytes
// of a JSON body, and sets its ContentType if the path is that of an owned object. It fails if the request could name
// an object in another way. The error is for the caller.
func (req *Request) UntagIDs(p OwnedPath, query string, untag Untag) error {
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' || r == ';' }) {
		name, _, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name)
		if p.inRequest(formField(name), "") {
			return fmt.Errorf("%.64q must be in the body, not in the query", name)
		}
	}
	if len(req.Body) == 0 {
		return nil
	}
	if strings.EqualFold(p.last, "uploads") && strings.EqualFold(strings.TrimSpace(req.Field("purpose")), "batch") {
		return errUnreadBatch
	}
	var body []byte
	kind, _, _ := mime.ParseMediaType(req.ContentType)
	_, err := req.parse()
	switch {
	case err == nil:
		body, err = p.untagJSON(req.Body, "", untag)
		if p.kind != "" { // under another type, the target could read the same bytes as a form with other fields
			req.ContentType = "application/json"
		}
	case bytes.HasPrefix(bytes.TrimSpace(req.Body), []byte("{")), isOneOf(historyKinds, p.kind): // Google accepts invalid JSON
	case strings.HasPrefix(kind, "multipart/"):
		batch := req.Field("purpose") == "batch"
		body, err = req.editForm(func(part *multipart.Part, content []byte) ([]byte, error) {
			return p.untagPart(part, content, batch, untag)
		})
	case p.kind == "":
		return nil
	}
	if err == nil && !bytes.Equal(body, req.Body) {
		req.Body, req.fields = body, nil
	}
	return err
}

// NameFile sets the ID of the file that the request starts to upload to Gemini.
func (req *Request) NameFile(id string) {
	fields, _ := req.parse()
	file := fields.object("file")
	file["name"], _ = json.Marshal("files/" + id)
	fields["file"], _ = json.Marshal(file)
	req.Body, _ = json.Marshal(fields)
	req.fields, req.ContentType = nil, "application/json"
}

// formField returns the field for a name in a form or a query, such as input_reference[file_id].
func formField(name string) string {
	return foldField("." + strings.Join(strings.FieldsFunc(name, func(r rune) bool { return r == '[' || r == ']' }), "."))
}

// A place is a key in an object, whose own field is parent. top means that the object is not inside another value.
type place struct {
	parent, key string
	top         bool
}

// knownField is what follows from a place. Most keys of a conversation or a batch repeat, so untagJSON keeps up to maxKnownFields.
type knownField struct {
	key, field string
	mayHoldID  bool
}

const maxKnownFields = 1024

func (p OwnedPath) fieldAt(at place, envelope string) knownField {
	field := at.parent + "." + foldField(at.key)
	if at.top && field == envelope {
		field = ""
	}
	if len(field) > maxValueBytes { // bounds the work for each value; only both ends can match
		field = field[:maxValueBytes/2] + field[len(field)-maxValueBytes/4:]
	}
	return knownField{at.key, field, p.inRequest(field, "files/any")}
}

// untagJSON replaces the IDs in a series of JSON values. Each has its request in the field envelope, unless that is "".
func (p OwnedPath) untagJSON(text []byte, envelope string, untag Untag) ([]byte, error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	var out []byte
	var open []knownField // the fields of the enclosing objects and arrays
	var in knownField
	fields := map[place]knownField{}
	for copied := 0; ; {
		parent, count := d.StackIndex(d.StackDepth())
		start := int(d.InputOffset())
		token, err := d.ReadToken()
		if err == io.EOF && copied == 0 {
			return text, nil
		} else if err == io.EOF {
			return append(out, text[copied:]...), nil
		} else if err != nil {
			return nil, fmt.Errorf("the JSON is invalid after byte %d", start)
		}
		key, field, kind := in.key, in.field, token.Kind()
		switch {
		case kind == '}' || kind == ']':
			in, open = open[len(open)-1], open[:len(open)-1]
		case parent == '{' && count%2 == 0:
			var found bool
			outer, top := open[len(open)-1].field, len(open) == 1
			in, found = fields[place{outer, token.String(), top}] // a key that is only looked up is not allocated
			if !found {
				in = p.fieldAt(place{outer, token.String(), top}, envelope)
			}
			if !found && len(fields) < maxKnownFields {
				fields[place{outer, in.key, top}] = in
			}
		case kind == '{' || kind == '[':
			if slices.Contains(historyFields, field) && p.inRequest(field, "") && (kind == '[' || field != ".conversation") {
				return nil, fmt.Errorf("%.64q must be a string", key)
			}
			open = append(open, in)
		case !in.mayHoldID: // no value would be an ID here, so a long text is not copied
		case kind == '"' && namesGeminiBatch(field, token.String()):
			return nil, errUnreadBatch
		case kind == '"' && token.String() != "" && p.inRequest(field, token.String()):
			name, err := untagName(key, token.String(), untag)
			value, _ := json.Marshal(name)
			if err != nil && strings.HasSuffix(field, ".diagnostics.previousmessageid") {
				value = []byte("null") // it only explains a cache miss, so a session from before the tags can continue
			} else if err != nil {
				return nil, err
			}
			start += bytes.IndexByte(text[start:], '"')
			out = append(append(out, text[copied:start]...), value...)
			copied = int(d.InputOffset())
		case kind == '0' && p.inRequest(field, ""):
			return nil, fmt.Errorf("%.64q is %.64s, but must be a string", key, token.String())
		}
	}
}

// untagName removes the tag from an ID, or from the ID in a resource name.
func untagName(key, name string, untag Untag) (string, error) {
	before, tagged, after := objectid.Split(name)
	id, ok := untag(tagged)
	if !ok {
		return "", &NotOwnedError{key, name}
	}
	return before + id + after, nil
}

// untagPart replaces the IDs in a field of a multipart body, and with batch also in the requests of its file.
func (p OwnedPath) untagPart(part *multipart.Part, content []byte, batch bool, untag Untag) ([]byte, error) {
	switch name := part.FormName(); {
	case batch && name == "file":
		requests, err := OwnedPath{kind: "responses"}.untagJSON(textfile.Decode(content), ".body", untag)
		if err != nil {
			return nil, fmt.Errorf("the batch file: %w", err)
		}
		return requests, nil
	case name == "purpose" && !batch && strings.EqualFold(strings.TrimSpace(string(content)), "batch"):
		return nil, errors.New(`the form must have one purpose, spelt exactly "batch"`)
	case part.FileName() != "" || len(content) == 0:
	case p.inRequest(formField(name), string(content)):
		id, err := untagName(name, string(content), untag)
		return []byte(id), err
	case json.Valid(content): // such as the metadata of an upload to Gemini
		return p.untagJSON(content, "", untag)
	}
	return content, nil
}
