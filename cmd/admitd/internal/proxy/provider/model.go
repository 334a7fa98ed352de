package provider

import (
	"cmp"
	"encoding/json"
	"mime/multipart"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Model returns the model that the request names in its path or else in its body, or "".
func (req *Request) Model() string {
	return cmp.Or(endpointOf(req.Method, req.Path).PathModel, req.Field("model"))
}

// Rename replaces the model in the request's path and in its body's top-level model field, where it has them.
func (req *Request) Rename(model string) {
	if old := endpointOf(req.Method, req.Path).PathModel; old != "" {
		req.Path = strings.NewReplacer("/models/"+old, "/models/"+model, "/deployments/"+old, "/deployments/"+model, "/model/"+old, "/model/"+model).Replace(req.Path)
	}
	switch fields, notJSON := req.parse(); {
	case fields["model"] == nil:
	case notJSON == nil:
		fields["model"] = encode(model)
		req.Body = encode(fields)
	default:
		renamed, err := req.editForm(func(part *multipart.Part, content []byte) ([]byte, error) {
			if part.FormName() == "model" {
				return []byte(model), nil
			}
			return content, nil
		})
		if err == nil { // a malformed form is for the target to refuse
			req.Body = renamed
		}
	}
}

// ListsModels reports whether the request asks for the list of models, or for the one with a name.
func (req *Request) ListsModels() (name string, lists bool) {
	if req.Method != http.MethodGet {
		return "", false
	}
	match := listsModels.FindStringSubmatch(req.Path)
	if match == nil {
		return "", false
	}
	return strings.TrimPrefix(match[1], "/"), true
}

var fineTuned = regexp.MustCompile(`^ft:|[.:]ft-`)

// IsFineTuned reports whether a model's name is that of one that OpenAI, Azure or Mistral trained on a customer's data.
func IsFineTuned(model string) bool { return fineTuned.MatchString(model) }

// FilterModels returns a list of models, in any provider's format, with only those to keep.
func FilterModels(list []byte, keep func(model string) bool) []byte {
	fields, _ := parseRequest(list) // anything else is passed on as it is
	for _, name := range []string{"data", "models"} {
		var all []request
		if json.Unmarshal(fields[name], &all) != nil {
			continue
		}
		kept := slices.DeleteFunc(all, func(m request) bool {
			return !keep(cmp.Or(m.text("id"), strings.TrimPrefix(m.text("name"), "models/")))
		})
		if len(kept) < len(all) {
			fields[name] = encode(kept)
			list = encode(fields)
		}
	}
	return list
}

// ModelNames returns the names in a list of models.
func ModelNames(list []byte) (names []string) {
	FilterModels(list, func(model string) bool {
		names = append(names, model)
		return true
	})
	return names
}

// ModelList returns a list of models for a provider's SDK.
func ModelList(provider string, names []string) []byte {
	models := []json.RawMessage{}
	for _, name := range names {
		models = append(models, ModelInfo(provider, name))
	}
	if provider == "gemini" {
		return encode(map[string]any{"models": models})
	}
	return encode(map[string]any{"object": "list", "data": models, "has_more": false})
}

// ModelInfo is one item of ModelList. OpenAI's and Anthropic's SDKs can share a base URL, so it has the fields of
// both, unless the provider is gemini.
func ModelInfo(provider, name string) []byte {
	if provider == "gemini" {
		return encode(map[string]any{"name": "models/" + name, "displayName": name})
	}
	return encode(map[string]any{
		"id": name, "object": "model", "created": 0, "owned_by": "admit",
		"type": "model", "display_name": name, "created_at": "1970-01-01T00:00:00Z",
	})
}
