package provider

import (
	"net/http"
	"slices"
	"strings"
)

// Reach is what an Uncounted call can read or change beyond its own response, which decides whether tenants that
// share an account may make it.
type Reach uint8

const (
	// Unknown is any call that the other values do not describe.
	Unknown Reach = iota
	// UnknownRead is any other method than POST on a path that names no known object. It may be a listing.
	UnknownRead
	// RunsModel sends its input to the model that it names, such as an image model.
	RunsModel
	// OwnObject concerns one response, conversation or interaction. The proxy binds those to their tenant.
	OwnObject
	// WholeAccount lists every tenant's stored objects, or administers the account or the server.
	WholeAccount
)

var (
	// mediaEndpoints run a model whose usage is not estimated.
	mediaEndpoints = []string{"images", "audio", "videos", "moderations", "rerank", "ocr"}
	// listedKinds are the collections that a GET lists, beside those of api.stored.
	listedKinds = []string{
		completions, "jobs", "assistants", "threads", "videos", "evals", "skills", "agents", "sessions", "voices", "voice_consents",
		"tunedModels", "fileSearchStores", "corpora", "generatedFiles", "operations", "batchPredictionJobs", "tuningJobs",
	}
	// adminPaths are segments, or pairs of them, that administer an account or a server.
	adminPaths = []string{
		"organization", "organizations", "metrics", "webhook_endpoints", "client_secrets",
		// Ollama
		"api/delete", "api/pull", "api/push", "api/create", "api/copy", "api/blobs",
		// llama.cpp, whose slots show the prompts in progress
		"slots", "props", "lora-adapters", "models/load", "models/unload",
		// vLLM
		"load_lora_adapter", "unload_lora_adapter", "sleep", "wake_up", "pause", "resume", "reset_prefix_cache", "reset_mm_cache",
		"collective_rpc", "scale_elastic_ep", "start_profile", "stop_profile", "server_info",
		// SGLang
		"flush_cache", "abort_request", "get_server_info", "update_weights_from_disk", "release_memory_occupation",
	}
)

// reachOf classifies an Uncounted call by the segments of its path.
func (e *endpoint) reachOf(method string, segments []string) Reach {
	var kind, previous string
	var namesObject bool
	for _, segment := range segments {
		segment, _, _ = strings.Cut(segment, ";") // some servers drop parameters
		segment = strings.Trim(segment, ` \`)
		switch {
		case segment == "":
			continue
		case apiVersion.MatchString(segment): // what came before is a base path
			kind, namesObject = "", false
		case kind == "agents" && !namesObject && strings.Trim(segment, "abcdefghijklmnopqrstuvwxyz_") == "":
			kind = segment // a collection such as agents/memory_stores; an agent's ID has digits
		case kind != "":
			namesObject = true
		case isOneOf(adminPaths, segment), isOneOf(adminPaths, previous+"/"+segment):
			return WholeAccount
		case isOneOf(known.stored, segment), isOneOf(listedKinds, segment):
			kind = segment
		}
		previous = segment
	}
	switch {
	case kind != "" && !namesObject && method != http.MethodPost, method == http.MethodDelete && slices.Contains(segments, "models"):
		return WholeAccount
	case isOneOf(historyKinds, kind):
		return OwnObject
	case e.creates && !namesObject && (e.PathModel != "" || slices.Contains(mediaEndpoints, e.Endpoint)):
		return RunsModel
	case !namesObject && method != http.MethodPost:
		return UnknownRead
	}
	return Unknown
}
