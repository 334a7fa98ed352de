package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/internal/llm"
)

const (
	// typicalOutput is the most output tokens that Call.Estimate assumes for one answer. max_tokens is often far
	// above what is used.
	typicalOutput = 1024
	// inputMargin is the percentage that budgets add to the estimate of a prompt.
	inputMargin = 25
	// maxChoices is the largest n that the APIs accept.
	maxChoices = 128
	// maxWindow bounds Call.Window, and so how long a call keeps its permit.
	maxWindow = 24 * time.Hour
)

// Request is a caller's request, with its whole body.
type Request struct {
	Method, Path, ContentType string
	Body                      []byte

	fields  request
	notJSON error
}

// Call is what is known of a request before it is sent.
type Call struct {
	endpoint
	// BodyModel is the model that the body names, and Tier is the requested service tier, or "" for the standard
	// tier.
	BodyModel, Tier string
	// Choices is the number of answers or images that it asks for.
	Choices int64
	// Estimate is the likely usage of a Counted call.
	Estimate Usage
	// Unreported is the likely usage of an Uncounted call, in case its response reports none. It is keyed by
	// model, with "" for the call's own model.
	Unreported map[string]Usage
	// Guesses are the meters whose estimate may be far too high, and so must not make the call too large to grant.
	Guesses []string
	// Streams means that a Counted call asks for a stream. OmitsUsage means that the stream reports usage only if
	// the body is edited by AskForUsage.
	Streams, OmitsUsage bool
	// Background says that the provider goes on after its response, and reports the usage in the stored object.
	Background bool
	// Window is the discounted completion window of a Background call, in which it may wait at the provider, or 0.
	// Its name, such as "8h", is the call's Tier.
	Window time.Duration
	// UnbilledFields are the operator's patterns for fields that the proxy cannot price, but that do not change
	// the bill.
	UnbilledFields []string
	// ToolPrices are the operator's prices for one use of each hosted tool. See ReadTools.
	ToolPrices   map[string]float64
	OfferedTools []OfferedTool
	// UnseenField is a top-level field that makes a budget reserve the model's input limit, or "".
	UnseenField string

	// fee names what the request asks for that costs money and that no usage reports, or is "".
	fee string
	// reserved is what OpenAI charges up front: the larger of the estimated input and max_tokens times Choices.
	reserved int64
	// mostInput is the estimated input plus inputMargin. mostText is at least that, and also covers dense and encrypted
	// text. Each choice of each prompt can generate up to maxTokens tokens of the Unit in output, with 0 for no limit.
	mostInput, mostText, prompts, maxTokens int64
	input, output                           Unit
	unseen                                  unseenInput
}

// Limits are the most tokens that a model reads and writes in one call.
type Limits struct{ Input, Output int64 }

// ReadsMoreLater reports whether the input may grow after a stream has first reported it.
func (c *Call) ReadsMoreLater() bool { return c.unseen == unseenAtAnyTime }

// Most returns the highest usage to assume, in the most expensive units that the request asks for. The input is the
// estimate plus inputMargin. Dense or encrypted text raises it up to the model's limit, and unseen input to that limit.
func (c *Call) Most(model Limits) (most Usage) {
	most[c.input] = max(c.mostInput, model.Input)
	if c.unseen == noUnseenInput { // so its blobs are encrypted text
		most[c.input] = min(most[c.input], c.mostText)
	}
	most[c.output] += min(cmp.Or(c.maxTokens, model.Output)*c.Choices, maxCount) * c.prompts
	return most
}

// Model returns the model that the path names, or else the body. A target may be configured to replace it.
func (c *Call) Model() string { return cmp.Or(c.PathModel, c.BodyModel) }

// Expected returns the report of a call that uses its estimate.
func (c *Call) Expected() Report { return Report{Usage: c.Estimate, Tier: c.Tier, Estimated: true} }

// Stops reports whether a provider ends the call, and its bill, when the connection closes. Otherwise the provider
// is assumed to finish the call and bill all of it.
func (c *Call) Stops() bool { return c.Streams && c.row.stops && !c.Background }

// readCall describes a request to any model API.
func readCall(req *Request) (Call, error) {
	c := Call{endpoint: endpointOf(req.Method, req.Path), Choices: 1}
	if !c.Generates() {
		return c, nil
	}
	r, err := req.parse()
	if c.Endpoint == invoke && r["messages"] == nil { // it also serves images and embeddings, each in its own format
		c.Kind = Uncounted
	}
	if err != nil && c.Kind == Counted {
		return c, err
	}
	c.BodyModel = cmp.Or(r.text("model"), r.text("agent"))
	c.Tier = cmp.Or(TierOf(r.text("speed")), TierOf(r.text("service_tier")), TierOf(r.text("serviceTier")), TierOf(r.object("serviceTier").text("type")))
	c.fee = r.unreportedFee(req.Path)
	if c.Endpoint == completions && strings.Contains(c.Model(), "-search-") { // such as gpt-5-search-api, which always searches
		c.fee = searchOptions
	}
	config := r.object("generationConfig", "generation_config")
	c.Choices = min(max(r.count("n", "best_of"), config.count("candidateCount", "candidate_count"), 1), maxChoices)
	if c.Kind == Counted {
		c.estimate(req, r)
	} else if c.Model() != "" {
		c.prompts, c.output = 1, Output
		c.Unreported = r.likelyUsageIfPrompted()
	} else {
		c.Unreported = r.likelyBatchUsage()
	}
	return c, nil
}

// searchOptions is the field that makes a chat completion search the web.
const searchOptions = "web_search_options"

func (r request) unreportedFee(path string) string {
	switch {
	case bytes.HasPrefix(r[searchOptions], []byte("{")):
		return searchOptions
	case r["guardrailConfig"] != nil, r["amazon-bedrock-guardrailConfig"] != nil:
		return "a guardrail"
	case strings.HasSuffix(path, "/cachedContents"):
		return "cache storage"
	}
	return ""
}

func (r request) likelyUsage() Usage {
	input, _, _ := r.tokens(known.prompt...)
	return Usage{Input: input, Output: min(cmp.Or(r.count(known.maxTokens...), typicalOutput), typicalOutput)}
}

// likelyUsageIfPrompted returns nil for a request whose work is in a file, such as a fine-tuning job.
func (r request) likelyUsageIfPrompted() map[string]Usage {
	if !slices.ContainsFunc(known.prompt, func(name string) bool { return r[name] != nil }) {
		return nil
	}
	return map[string]Usage{"": r.likelyUsage()}
}

// likelyBatchUsage adds up a batch that contains its requests, as Anthropic's does. It returns nil for any other
// request, and for a batch with too many models.
func (r request) likelyBatchUsage() map[string]Usage {
	batch := json.NewDecoder(bytes.NewReader(r["requests"]))
	start, _ := batch.Token()
	if start != json.Delim('[') {
		return nil
	}
	byModel := map[string]Usage{}
	for batch.More() {
		var next struct{ Params request }
		err := batch.Decode(&next)
		model := next.Params.text("model")
		if err != nil || model == "" || len(byModel) > maxStepModels {
			return nil
		}
		byModel[model] = byModel[model].plus(next.Params.likelyUsage())
	}
	return byModel
}

func (c *Call) estimate(req *Request, r request) {
	c.Guesses = []string{llm.MeterOutput}
	input, encrypted, dense := r.tokens(known.prompt...)
	c.Estimate[Input], c.input = input, inputUnit(req.Body)
	c.unseen, c.UnseenField = r.unseenInput()
	if c.fee == searchOptions {
		c.unseen, c.UnseenField = unseenAtAnyTime, searchOptions
	}
	input += r.schemaTokens()
	_, _, denseSchemas := r.tokens(schemaFields...)
	c.mostInput, c.mostText = withMargin(input), max(withMargin(input+encrypted), dense+denseSchemas)

	limit, output := r.count(known.maxTokens...), Output
	if bytes.Contains(r["modalities"], []byte(`"audio"`)) {
		output = AudioOutput
	}
	if c.Endpoint != embeddings {
		c.Estimate[Output] = min(cmp.Or(limit, typicalOutput), typicalOutput) * c.Choices
		c.prompts, c.maxTokens, c.output = r.prompts(), limit, output
	}
	c.Background = string(r["background"]) == "true"
	if name := r.object("background_options").text("completion_window"); c.Background && name != "" && name != "soonest" {
		window, _ := time.ParseDuration(name)
		c.Tier, c.Window = TierOf(name), min(max(window, time.Hour), maxWindow)
	}
	c.reserved = max(c.Estimate[Input], limit*c.Choices)
	c.Streams = string(r["stream"]) == "true" || (c.row.streams && string(r["stream"]) != "false")
	c.OmitsUsage = c.Endpoint == completions && c.Streams && string(r.object("stream_options")["include_usage"]) != "true"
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

// encode marshals a value that is known to be valid JSON. It does not escape HTML, so prompts stay unchanged.
func encode(value any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value)
	return out.Bytes()
}
