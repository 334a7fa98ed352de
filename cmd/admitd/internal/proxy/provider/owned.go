package provider

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// This file finds the IDs of owned objects in a path. An owned object is one that a provider stores, and that the proxy
// binds to a tenant. Servers differ in the spellings that they accept, so every spelling that one might accept counts.

var (
	// historyKinds hold the turns of a conversation. So does a thread at Anthropic, which has no path.
	historyKinds = []string{"responses", "conversations", "interactions"}
	// namedKinds are those that Google identifies by the field "name". In other kinds the caller chooses that field.
	namedKinds = []string{"files", "batches", "batchPredictionJobs", "cachedContents"}
	// ownedKinds include vector stores and containers, because they serve the files that are in them.
	ownedKinds = slices.Concat(historyKinds, namedKinds, []string{"uploads", "vector_stores", "containers"})
	// ownedActions follow a kind in a path, and are not IDs.
	ownedActions = []string{"compact", "input_tokens"}
	// partKinds are reached only through an owned object, so their own IDs get no tag.
	partKinds = []string{"items", "input_items", "parts", "file_batches"}

	customMethod = regexp.MustCompile(`:[a-zA-Z]+$`)
	createsBatch = regexp.MustCompile(`(?i):(batchGenerateContent|asyncBatchEmbedContent)/?$`)
	// createsMessage matches Anthropic's endpoint, also at Vertex AI and Bedrock.
	createsMessage = regexp.MustCompile(`(?i)(/messages|rawPredict|/invoke)/?$`)
)

func isOneOf(names []string, name string) bool {
	return slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(known, name) })
}

func isSeparator(r rune) bool { return r == '/' || r == '\\' }

// kindOf returns a segment without its parameters, which some servers drop, and without a method, as in files:register.
func kindOf(segment string) string {
	return strings.TrimSpace(segment[:strings.IndexAny(segment+";", ";:")])
}

// EndsInOwnedKind reports whether a path is that of all owned objects of one kind, such as /v1/responses or /v1/messages.
func EndsInOwnedKind(path string) bool {
	return isOneOf(ownedKinds, lastKind(path)) || createsMessage.MatchString(path)
}

func lastKind(path string) string {
	path = strings.TrimRightFunc(path, isSeparator)
	return kindOf(path[strings.LastIndexFunc(path, isSeparator)+1:])
}

// OwnedPath is what a call's path shows about owned objects.
type OwnedPath struct {
	path string
	// ids has the start and end of each ID in path.
	ids [][2]int
	// kind is the last kind of owned object that the path names or creates, or "".
	kind string
	// part means that the path continues to one of partKinds.
	part bool
	// last is the last segment, including the base's.
	last string
}

// OwnedPathOf parses a decoded path, which the target appends to base.
func OwnedPathOf(base, path string) OwnedPath {
	p := OwnedPath{path: path, last: lastKind(base + path)}
	afterKind, end := isOneOf(ownedKinds, lastKind(base)), 0
	if afterKind {
		p.kind = lastKind(base)
	}
	for segment := range strings.FieldsFuncSeq(path, isSeparator) {
		start := end + strings.Index(path[end:], segment)
		end = start + len(segment)
		if p.kind == "" && segment == "environments" && !strings.Contains(path, "%") { // their files have paths, not IDs
			break
		}
		isAction := isOneOf(ownedActions, segment) && strings.TrimRight(path[end:], "/") == ""
		if (afterKind && !isAction) || (p.kind != "" && strings.Contains(segment, "%")) { // a second decoding could hide an ID
			p.ids = append(p.ids, [2]int{start, end - len(customMethod.FindString(segment))})
		}
		p.part = p.part || (p.kind != "" && isOneOf(partKinds, segment))
		afterKind = isOneOf(ownedKinds, kindOf(segment))
		if afterKind {
			p.kind, p.part = kindOf(segment), false
		}
	}
	switch {
	case p.kind != "":
	case createsBatch.MatchString(path):
		p.kind = "batches"
	case createsMessage.MatchString(base+path) && !strings.Contains(path, "/threads/"): // OpenAI's threads have no owner
		p.kind = "messages"
	}
	return p
}

// ReturnsOwned reports whether the IDs in the response are the tenant's. They are not in a listing of the whole
// account, and a file's content must stay as it is.
func (p OwnedPath) ReturnsOwned(method, query string) bool {
	downloads := strings.EqualFold(p.last, "content") || strings.Contains(p.path, ":download") || strings.Contains(query, "alt=media")
	return p.kind != "" && !downloads && (method == http.MethodPost || len(p.ids) > 0)
}

// ListsFiles reports whether the path is that of the files in an owned object, such as a vector store.
func (p OwnedPath) ListsFiles() bool { return len(p.ids) > 0 && strings.EqualFold(p.last, "files") }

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
