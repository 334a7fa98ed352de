package provider

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// This file finds the IDs of owned objects in a request. An owned object is a stored response, conversation or
// interaction. Servers differ in the spellings that they accept, so every spelling that one might accept counts.

var (
	ownedKinds = []string{"responses", "conversations", "interactions"}
	// ownedActions follow a kind in a path, and are not IDs.
	ownedActions = []string{"compact", "input_tokens"}
	// ownedFields are the top-level fields that hold an ID, without underscores. vLLM makes request_id the ID of the
	// response, so a caller could get its tag on any ID that way.
	ownedFields = []string{"previousresponseid", "previousinteractionid", "conversation", "promptcacheoptions", "requestid"}
)

func isOneOf(names []string, name string) bool {
	return slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(known, name) })
}

func isOwnedField(name string) bool { return isOneOf(ownedFields, strings.ReplaceAll(name, "_", "")) }

func isSeparator(r rune) bool { return r == '/' || r == '\\' }

func isOwnedKind(segment string) bool {
	segment, _, _ = strings.Cut(segment, ";") // some servers drop parameters
	return isOneOf(ownedKinds, strings.TrimSpace(segment))
}

// EndsInOwnedKind reports whether a path is that of all owned objects of one kind, such as /v1/responses.
func EndsInOwnedKind(path string) bool {
	path = strings.TrimRightFunc(path, isSeparator)
	return isOwnedKind(path[strings.LastIndexFunc(path, isSeparator)+1:])
}

// OwnedPath is the path of a call that creates or uses owned objects.
type OwnedPath struct {
	path string
	// ids has the start and end of each ID in path.
	ids [][2]int
	// items means that the path continues to the items of a conversation.
	items bool
}

// OwnedPathOf parses a decoded path, which the target appends to base. owned is false for a call to any other endpoint.
func OwnedPathOf(base, path string) (p OwnedPath, owned bool) {
	p.path, owned = path, EndsInOwnedKind(base)
	afterKind, end := owned, 0
	for segment := range strings.FieldsFuncSeq(path, isSeparator) {
		start := end + strings.Index(path[end:], segment)
		end = start + len(segment)
		isAction := isOneOf(ownedActions, segment) && strings.TrimRight(path[end:], "/") == ""
		if (afterKind && !isAction) || (owned && strings.Contains(segment, "%")) { // a second decoding could hide an ID
			p.ids = append(p.ids, [2]int{start, start + len(strings.TrimSuffix(segment, ":cancel"))})
		}
		p.items = p.items || (owned && strings.EqualFold(segment, "items"))
		afterKind = isOwnedKind(segment)
		owned = owned || afterKind
	}
	return p, owned
}

// ReturnsOwned reports whether the response describes an owned object, and not items. Deleting an item returns its
// conversation.
func (p OwnedPath) ReturnsOwned(method string) bool { return !p.items || method == http.MethodDelete }

// ReplaceIDs returns the path with each ID replaced.
func (p OwnedPath) ReplaceIDs(replace func(id string) string) string {
	var out strings.Builder
	end := 0
	for _, id := range p.ids {
		out.WriteString(p.path[end:id[0]] + replace(p.path[id[0]:id[1]]))
		end = id[1]
	}
	return out.String() + p.path[end:]
}

// ReplaceIDs replaces the ID of each owned object that the body names, also in duplicate fields, and keeps all other
// bytes. It fails if the request could name an object in another way. The error is for the caller.
func (req *Request) ReplaceIDs(query string, replace func(field, id string) string) error {
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' || r == ';' }) {
		name, _, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name)
		if field, _, _ := strings.Cut(name, "."); isOwnedField(field) {
			return fmt.Errorf("%.64q must be in the body, not in the query", name)
		}
	}
	if len(req.Body) == 0 {
		return nil
	}
	fields, err := req.parse()
	for name := range fields {
		if err == nil && isOwnedField(name) {
			req.Body, err = replaceMembers(req.Body, isOwnedField, replace)
			req.fields = nil
			break
		}
	}
	return err
}

// replaceMembers replaces the IDs in the selected members of a valid JSON object. An ID is a string, or the ID inside an
// object.
func replaceMembers(object []byte, selected func(name string) bool, replace func(field, id string) string) ([]byte, error) {
	out, copied := make([]byte, 0, len(object)), 0
	d := json.NewDecoder(bytes.NewReader(object))
	_, err := d.Token()
	for err == nil && d.More() {
		key, _ := d.Token()
		name, _ := key.(string)
		var value json.RawMessage
		err = d.Decode(&value)
		if err != nil || !selected(name) {
			continue
		}
		end := int(d.InputOffset())
		out, copied = append(out, object[copied:end-len(value)]...), end
		var id string
		switch {
		case value[0] == '{' && isOwnedField(name):
			isID := func(inner string) bool { return isOneOf([]string{"id", "comparison_response_id"}, inner) }
			value, err = replaceMembers(value, isID, func(_, id string) string { return replace(name, id) })
		case json.Unmarshal(value, &id) != nil:
			err = fmt.Errorf("%.64q is %.64s, but must be a string", name, value)
		case id != "":
			value, err = json.Marshal(replace(name, id))
		}
		out = append(out, value...)
	}
	return append(out, object[copied:]...), err
}
