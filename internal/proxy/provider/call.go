package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

const (
	// typicalOutput is the most output that rate limits reserve. max_tokens is often far above what is used.
	typicalOutput = 1024
	// maxChoices is the largest n that the APIs accept.
	maxChoices = 128
)

// Request is a request as the target gets it.
type Request struct {
	Method, Path, ContentType string
	Body                      []byte
	// DefaultMaxTokens stands for a max_tokens that the body lacks.
	DefaultMaxTokens int64

	fields  request
	notJSON error
}

// Call is what is known of a request before it is sent.
type Call struct {
	endpoint
	// BodyModel is the model that the body names, and Tier is "" for the standard one.
	BodyModel, Tier string
	// Choices is the number of answers or images that it asks for.
	Choices int64
	// Estimate is its likely usage, and Most the highest.
	Estimate, Most Usage
	// Guesses are the meters whose estimate may be far too high, and so must not rule the call out.
	Guesses []string
	// Streams says that it asks for a stream, and OmitsUsage that this reports usage only after AskForUsage.
	Streams, OmitsUsage bool

	// reserved is the larger of its estimated input and its max_tokens.
	reserved int64
}

// Model returns the model that the target will use.
func (c *Call) Model() string { return cmp.Or(c.PathModel, c.BodyModel) }

// Expected returns the report of a call that uses its estimate.
func (c *Call) Expected() Report { return Report{Usage: c.Estimate, Tier: c.Tier} }

// readCall describes a request to any model API.
func readCall(req *Request) (Call, error) {
	c := Call{endpoint: endpointOf(req.Method, req.Path), Choices: 1}
	if !c.Generates() {
		return c, nil
	}
	r, err := req.parse()
	if err != nil && c.Kind == Counted {
		return c, err
	}
	config := r.object("generationConfig", "generation_config")
	c.BodyModel, c.Tier = r.text("model"), cmp.Or(TierOf(r.text("speed")), TierOf(r.text("service_tier")), TierOf(r.text("serviceTier")))
	c.Choices = min(max(r.count("n", "best_of"), config.count("candidateCount", "candidate_count"), 1), maxChoices)
	if c.Kind == Uncounted {
		if c.Model() != "" {
			c.Most[Output] = req.DefaultMaxTokens * c.Choices
		}
		return c, nil
	}
	c.Guesses = []string{MeterOutput}
	c.Estimate[Input] = r.tokens("messages", "prompt", "input", "instructions", "system", "tools", "functions",
		"contents", "content", "requests", "systemInstruction", "system_instruction")
	c.Most[Input] = c.Estimate[Input] * bytesPerToken // a token has at least one byte

	limit := max(r.count("max_tokens", "max_completion_tokens", "max_output_tokens"), config.count("maxOutputTokens", "max_output_tokens"))
	if c.Endpoint != "embeddings" {
		c.Estimate[Output] = min(cmp.Or(limit, typicalOutput), typicalOutput) * c.Choices
		c.Most[Output] = min(cmp.Or(limit, req.DefaultMaxTokens)*c.Choices, maxCount) * r.prompts()
	}
	if string(r["background"]) == "true" { // the response comes before the usage is known
		c.Estimate[Output] = c.Most[Output]
	}
	c.reserved = max(c.Estimate[Input], limit*c.Choices)
	c.Streams = string(r["stream"]) == "true" || strings.Contains(c.lastSegment, ":stream")
	c.OmitsUsage = c.Endpoint == "completions" && c.Streams && string(r.object("stream_options")["include_usage"]) != "true"
	return c, nil
}

// AskForUsage returns the body of a call with OmitsUsage, changed so that its stream reports usage.
func AskForUsage(body []byte) []byte {
	if !bytes.Contains(body, []byte(`"stream_options"`)) {
		end := bytes.LastIndexByte(body, '}')
		return slices.Concat(body[:end], []byte(`,"stream_options":{"include_usage":true}}`))
	}
	r, _ := parseRequest(body) // it has been read before
	options := r.object("stream_options")
	options["include_usage"] = json.RawMessage("true")
	r["stream_options"], _ = json.Marshal(options) // all parts are valid JSON
	return encode(r)
}

// encode is for values that are valid JSON. It leaves the text of prompts as it is.
func encode(value any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value)
	return out.Bytes()
}
