package provider

import (
	"regexp"
	"strings"
)

var openAIModel = regexp.MustCompile(`(?i)(^|[/:.])(gpt-(\d|audio|chat)|o\d+($|[-:])|chatgpt-|chat-latest|codex-)`)

// IsOpenAIModel reports whether a name is that of a model that OpenAI serves, also through Azure or a gateway. It is
// false for gpt-oss, which runs on other servers.
func IsOpenAIModel(name string) bool { return openAIModel.MatchString(name) }

// LimitOutput gives a Counted call that has no limit on its output the one that limit returns for its model. It leaves
// the request alone if its endpoint takes no limit, or the body is invalid.
//
// OpenAI's reasoning models reject max_tokens in a chat completion, and some other servers ignore its successor,
// max_completion_tokens. toOpenAI selects the latter, and so does a deployment in the path, whose name may hide its model.
func (req *Request) LimitOutput(limit func(model string) int64, toOpenAI bool) {
	e := endpointOf(req.Method, req.Path)
	if e.Kind != Counted || e.row.limit == "" {
		return
	}
	r, err := req.parse()
	isChat := r["messages"] != nil
	// A text completion is short unless it sets a limit, and an agent takes none.
	if err != nil || r.count(known.maxTokens...) > 0 || (e.Endpoint == completions && !isChat) || r["agent"] != nil {
		return
	}
	value := encode(limit(req.Model()))
	switch name, inner, nested := strings.Cut(e.row.limit, "."); {
	case nested:
		if name == "generationConfig" && r["generation_config"] != nil {
			name = "generation_config"
		}
		config := r.object(name)
		config[inner] = value
		r[name] = encode(config)
	case e.Endpoint == completions && (toOpenAI || e.PathModel != ""):
		delete(r, name)
		r["max_completion_tokens"] = value
	default:
		r[name] = value
	}
	req.Body = encode(r)
}
