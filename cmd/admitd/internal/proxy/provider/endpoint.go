package provider

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Kind is how a call is counted.
type Kind int

const (
	// Plain is a call to an API whose calls all cost 1.
	Plain Kind = iota
	// Counted is a call to a model API whose tokens the proxy estimates from the request's body.
	Counted
	// Uncounted is any other call to a model API. Only its response may tell what it costs.
	Uncounted
	// Free lists models or counts tokens.
	Free
)

// endpoint is what a request's method and path identify. Every provider but generic recognizes all providers'
// paths, because gateways serve several.
type endpoint struct {
	Kind Kind
	// Reach is set for an Uncounted call.
	Reach  Reach
	Method string
	// Endpoint names the calls that share a limit, such as "completions" or "images".
	Endpoint string
	// PathModel is the model or deployment that the path selects, or "".
	PathModel string

	creates     bool
	batch       bool
	row         counted
	lastSegment string
}

// Generates reports whether the call can incur new usage, unlike one that only reads, cancels or lists. It is false
// for every Plain call.
func (e *endpoint) Generates() bool { return e.creates && e.Kind != Free }

// IsBatch reports whether the path is that of a batch, or creates one.
func (e *endpoint) IsBatch() bool { return e.batch }

// IsInvoke reports whether the path is one of Bedrock's invoke paths.
func (e *endpoint) IsInvoke() bool { return e.Endpoint == invoke }

// FastIsPriority reports whether "fast" and "priority" name the same service tier, as in OpenAI's API. At Anthropic
// they are separate.
func (e *endpoint) FastIsPriority() bool {
	return e.Endpoint == completions || e.Endpoint == "responses"
}

// Stores reports whether a request without a model is for the objects that an account keeps, such as files and batches.
func (req *Request) Stores() bool {
	stored := func(segment string) bool { return slices.Contains(known.stored, segment) }
	return slices.ContainsFunc(strings.Split(req.Path, "/"), stored) && endpointOf(req.Method, req.Path).Kind == Uncounted && req.Model() == ""
}

// These endpoints differ in what they report.
const (
	completions = "completions"
	embeddings  = "embeddings"
	converse    = "converse"
	invoke      = "invoke"
)

var (
	listsModels  = regexp.MustCompile(`^[\w./-]*/models(/[^/]*)?$`)
	countsTokens = regexp.MustCompile(`^[\w./@-]*(/messages/count_tokens|/responses/input_tokens|:countTokens|/count-tokens:rawPredict)/?$|^(/[\w.-]+)*/model/[\w./:-]+/count-tokens$`)
	apiVersion   = regexp.MustCompile(`^v\d\w*$`)
)

func endpointOf(method, path string) endpoint {
	segments := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	e := endpoint{Kind: Uncounted, Method: method}
	for i, segment := range segments {
		e.lastSegment, _, _ = strings.Cut(segment, ";") // some servers drop parameters
		switch before := strings.ToLower(segments[max(i-1, 0)]); {
		case i > 0 && (before == "deployments" || (before == "models" && strings.Contains(segment, ":"))): // /models alone can be a base path
			e.PathModel, _, _ = strings.Cut(e.lastSegment, ":")
			e.Endpoint = ""
		case apiVersion.MatchString(segment):
			e.Endpoint = ""
		case e.Endpoint == "":
			e.Endpoint = segment
		}
	}
	action := strings.ToLower(e.lastSegment[strings.LastIndexByte(e.lastSegment, ':')+1:])
	e.creates = method == http.MethodPost && action != "cancel" && action != "archive"
	e.row = known.endpoints[action]
	if e.row.name == "" && len(segments) > 1 && strings.EqualFold(segments[len(segments)-2], "api") {
		e.row = known.endpoints["api/"+action]
	}
	if i := slices.Index(segments, "model"); i >= 0 && (e.row.name == converse || e.row.name == invoke) { // an ARN has a slash
		e.PathModel = strings.Join(segments[i+1:len(segments)-1], "/")
	} else if e.row.name == invoke {
		e.row = counted{}
	}
	switch {
	case method == http.MethodGet && listsModels.MatchString(path), e.creates && countsTokens.MatchString(path):
		e.Kind, e.Endpoint = Free, "free"
	case e.creates && e.row.name != "" && (action != "messages" || !slices.Contains(segments, "threads")):
		e.Kind, e.Endpoint = Counted, e.row.name
		if e.Endpoint == invoke { // it can turn out to be Uncounted
			e.Reach = RunsModel
		}
	default:
		e.Reach = e.reachOf(method, segments)
		e.batch = action == "batchgeneratecontent" || action == "asyncbatchembedcontent" || (e.PathModel == "" && e.Reach != RunsModel && slices.Contains(segments, "batches"))
	}
	return e
}

// TierOf returns a service tier's name in lower case, or "" for any name of the standard tier.
func TierOf(name string) string {
	name = strings.ToLower(name)
	switch name {
	case "auto", "default", "standard", "standard_only", "unspecified":
		return ""
	}
	return name
}
