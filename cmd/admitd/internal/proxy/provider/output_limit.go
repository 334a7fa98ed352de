package provider

import (
	"net/http"
	"regexp"
	"strings"
)

// openAIModel matches the models that OpenAI serves, also through Azure or a gateway, but not gpt-oss, which runs on other servers.
var openAIModel = regexp.MustCompile(`(?i)(^|[/:.])(gpt-(\d|audio|chat)|o\d+($|[-:])|chatgpt-|chat-latest|codex-)`)

// LimitOutput gives a Counted call that has no limit on its output the one that limit returns for its model. It leaves
// the request alone if its endpoint takes no limit, or the body is invalid. It reports whether it has limited a chat
// completion, which then needs SpellChatLimit.
func (req *Request) LimitOutput(limit func(model string) int64) (limitedChat bool) {
	e := endpointOf(req.Method, req.Path)
	if e.Kind != Counted || e.row.limit == "" {
		return false
	}
	r, err := req.parse()
	isChat := r["messages"] != nil
	// A text completion is short unless it sets a limit, and an agent takes none.
	if err != nil || r.count(known.maxTokens...) > 0 || (e.Endpoint == completions && !isChat) || r["agent"] != nil {
		return false
	}
	value := encode(limit(req.Model()))
	if name, inner, nested := strings.Cut(e.row.limit, "."); nested {
		if name == "generationConfig" && r["generation_config"] != nil {
			name = "generation_config"
		}
		config := r.object(name)
		config[inner] = value
		r[name] = encode(config)
	} else {
		r[name] = value
	}
	req.Body = encode(r)
	return e.Endpoint == completions
}

// SpellChatLimit moves the limit that LimitOutput added to the field that a target reads. OpenAI's reasoning models reject
// max_tokens, and some other servers ignore its successor. A deployment in the path counts as OpenAI's, since its name
// may hide its model.
func SpellChatLimit(body []byte, path, model string) []byte {
	if !openAIModel.MatchString(model) && endpointOf(http.MethodPost, path).PathModel == "" {
		return body
	}
	r, err := parseRequest(body)
	if err != nil {
		return body
	}
	r["max_completion_tokens"] = r["max_tokens"]
	delete(r, "max_tokens")
	return encode(r)
}
