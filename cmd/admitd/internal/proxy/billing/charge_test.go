package billing

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func callTo(t *testing.T, path, body string) *provider.Call {
	t.Helper()
	call, err := provider.Named("openai").Read(&provider.Request{Method: http.MethodPost, Path: path, Body: []byte(body)})
	if err != nil {
		t.Fatal(err)
	}
	return &call
}

func reportOf(call *provider.Call, response string) provider.Report {
	reader := provider.NewUsageReader(call, &http.Response{Body: io.NopCloser(strings.NewReader(response))})
	io.Copy(io.Discard, reader)
	report, _ := reader.Report(false, 0)
	return report
}

// billFor is for a route whose model m costs 1 for input and 10 for output, and has further fields in the price file.
func billFor(t *testing.T, call *provider.Call, fields string, target Target) *Bill {
	t.Helper()
	file, err := ParseLiteLLM([]byte(`{"us.anthropic.m": {"input_cost_per_token": 2e-6, "output_cost_per_token": 2e-5},
		"known": {"input_cost_per_token": 3e-6}, "known-pro": {"input_cost_per_token": 3e-5},
		"m": {"input_cost_per_token": 1e-6, "output_cost_per_token": 1e-5` + fields + `}}`))
	if err != nil {
		t.Fatal(err)
	}
	own := Price{{Rates: Rates{provider.Input: 3}, Tiers: map[string]Rates{"fast": {provider.Input: 6}}}}
	terms := &Terms{Provider: provider.Named("openai"), Targets: []Target{target}, Prices: Prices{
		File: file, Tokens: map[string]Price{"own": own, "*": own, "free": {{}}, "pro*": own, "llama*": {{}}, "kn*": own},
	}}
	meters := NewMeters([]*admitv1.Bucket{moneyBudget}, nil)
	if call.Kind == provider.Uncounted { // a budget would refuse it
		meters = NewMeters(nil, &admitv1.UsageLedger{})
	}
	bill, err := New(terms, meters, call, "", "")
	if err != nil {
		t.Fatal(err)
	}
	return bill
}

const priorityRates = `, "input_cost_per_token_priority": 2e-6, "output_cost_per_token_priority": 2e-5`

// Each call has 100 tokens of input and 10 of output.
func TestAChargeIsExactOrMarked(t *testing.T) {
	const (
		priority = `, "service_tier": "priority"`
		uplift   = `, "regional_processing_uplift_multiplier_eu": 1.1`
		fedRAMP  = `, "fedramp_uplift_multiplier": 1.1`
		imageIn  = `, "input_cost_per_image_token": 5e-6`
		imageOut = `, "output_cost_per_image_token": 1e-4`
		discount = `, "background_completion_window_discount_multiplier_2h": 0.7`
		window   = `, "background": true, "background_options": {"completion_window": "2h"}`
		hasImage = `, "input_tokens_details": {"image_tokens": 5}`
	)
	for name, c := range map[string]struct {
		path, model, price, usage string
		request, served           string
		unbilled                  string
		target                    Target
		want                      int64
		guess                     string
	}{
		"listed":                 {want: 200},
		"catch-all":              {model: "new", want: 300, guess: `"*"`},
		"another provider's":     {target: Target{Prefix: "groq/"}, want: 200, guess: "groq/"},
		"new usage field":        {usage: `, "gpu_seconds": 2`, want: 200, guess: "usage.gpu_seconds"},
		"free model":             {model: "free", usage: `, "gpu_seconds": 2`},
		"new price field":        {price: `, "levy": 0.1`, want: 200, guess: "levy"},
		"new suffix":             {price: `, "input_cost_per_token_weekend": 1e-7`, want: 200, guess: "weekend"},
		"new inner field":        {price: `, "provider_specific_entry": {"night": 0.5}`, want: 200, guess: "night"},
		"new description":        {price: `, "supports_x": true, "colors": ["red"], "levy": 0`, want: 200},
		"off-peak":               {price: `, "off_peak_pricing": {"input_cost_per_token": 1e-7}`, want: 200, guess: "off_peak"},
		"a future price":         {price: `, "scheduled_pricing": [{"effective_at": "2999-01-01T08:00:00Z"}]`, want: 200},
		"a price that is due":    {price: `, "scheduled_pricing": [{"effective_at": "2999-01-01T08:00:00Z"}, {"effective_at": "2020-01-01T08:00:00Z"}]`, want: 200, guess: "scheduled"},
		"default rate":           {usage: `, "cache_read_input_tokens": 50`, want: 250, guess: "cache_read"},
		"listed tier":            {price: priorityRates, usage: priority, want: 400},
		"unlisted tier":          {usage: priority, want: 200, guess: "tier priority"},
		"half a tier":            {price: `, "input_cost_per_token_priority": 2e-6`, usage: priority, want: 300, guess: "lacks output"},
		"on demand":              {usage: `, "trafficType": "ON_DEMAND"`, want: 200},
		"OpenAI's priority":      {model: "own", usage: priority, want: 600},
		"Anthropic's priority":   {path: "/v1/messages", model: "own", usage: priority, want: 300, guess: "tier priority"},
		"unlisted region":        {usage: `, "inference_geo": "eu"`, want: 200, guess: "region eu"},
		"global host":            {price: uplift, target: Target{Surcharge: SurchargeAt("api.openai.com")}, want: 200},
		"regional host":          {price: uplift, target: Target{Surcharge: SurchargeAt("eu.api.openai.com")}, want: 220},
		"image at the text rate": {usage: hasImage, want: 200},
		"unused image rate":      {price: imageIn, want: 200},
		"unread image rate":      {price: imageIn, usage: hasImage, want: 200, guess: "image_token"},
		"text and images":        {price: imageOut, usage: `, "output_tokens_details": {"image_tokens": 4}`, want: 560},
		"text or images":         {price: imageOut, want: 1100, guess: "separate"},
		"Bedrock's region":       {path: "/model/us.anthropic.m/invoke", want: 400},
		"an unlisted region":     {path: "/model/ca.anthropic.m/invoke", want: 200, guess: "date or region"},
		"the caller's date":      {model: "own-2024-05-13", want: 300, guess: "date or region"},
		"the provider's date":    {model: "own", served: "own-2024-08-06", want: 300},
		"another model served":   {model: "own", served: "other", want: 300, guess: "in the response"},
		"a chat's search":        {request: `, "web_search_options": {}`, want: 200, guess: "web_search_options"},
		"a guardrail":            {request: `, "guardrailConfig": {}`, want: 200, guess: "guardrail"},
		"cache storage":          {path: "/v1beta/cachedContents", want: 200, guess: "storage"},
		"two tiers":              {price: priorityRates, usage: priority + `, "speed": "fast"`, want: 400, guess: "second tier"},
		"outside FedRAMP":        {price: fedRAMP, target: Target{Surcharge: SurchargeAt("eu.api.openai.com")}, want: 200},
		"FedRAMP's host":         {price: fedRAMP, target: Target{Surcharge: SurchargeAt("gov.api.openai.com")}, want: 220},
		"Azure's timings":        {usage: `, "latency_checkpoint": {"engine_ttft_ms": 30}`, want: 200},
		"a repeated field":       {price: fedRAMP + `, "openai_provider_config": {"fedramp_uplift_multiplier": 1.1, "supports_x": true}`, want: 200},
		"a section's own field":  {price: `, "openai_provider_config": {"input_cost_per_token": 9e-6}`, want: 200, guess: "openai_provider_config.input"},
		"an unused discount":     {price: discount, want: 200},
		"a background call":      {price: discount, request: `, "background": true, "background_options": {"completion_window": "soonest"}`, want: 200},
		"a completion window":    {price: discount, request: window, usage: `, "service_tier": "default"`, want: 140},
		"unbilled price field":   {price: `, "levy": 1, "toll": 1`, unbilled: "levy", want: 200, guess: "toll"},
		"unbilled usage field":   {usage: `, "ms": 1, "gpus": 2`, unbilled: "usage.m*", want: 200, guess: "usage.gpus"},
		"unbilled request":       {request: `, "web_search_options": {}`, unbilled: "web_search_options", want: 200},
		"unbilled, but read":     {unbilled: "*", want: 200},
		"a pattern's own model":  {model: "pro", served: "pro-2024-08-06", want: 300},
		"pattern, known model":   {model: "known", want: 300},
		"pattern, other price":   {model: "known-pro", want: 300, guess: "pattern kn*"},
		"pattern, new model":     {model: "pro-max", want: 300, guess: "pattern pro*"},
		"pattern, new response":  {model: "pro", served: "pro-max", want: 300, guess: "pattern pro*"},
		"pattern, caller's date": {model: "pro-2024-05-13", want: 300},
		"free pattern":           {model: "llama-9"},
		"a fee in a tier": {
			price: `, "provider_specific_entry": {"fast": 2}, "search_context_cost_per_query": {"search_context_size_medium": 0.01}`,
			usage: `, "speed": "fast", "server_tool_use": {"web_search_requests": 1}`, want: 10_400,
		},
	} {
		model := `{"model": "` + cmp.Or(c.model, "m") + `", `
		call := callTo(t, cmp.Or(c.path, "/v1/responses"), model+`"messages": []`+c.request+"}")
		call.UnbilledFields = strings.Fields(c.unbilled)
		model = `{"model": "` + cmp.Or(c.served, c.model, "m") + `", `
		report := reportOf(call, model+`"usage": {"input_tokens": 100, "output_tokens": 10`+c.usage+`}}`)
		got := billFor(t, call, c.price, c.target).Charge(0, report)
		if got.Money != c.want || got.Estimated != (c.guess != "") || !strings.Contains(got.Guess, c.guess) || got.Unpriced {
			t.Errorf("%s: got %+v, want %d and the guess %q", name, got, c.want, c.guess)
		}
	}
}

func TestFastReservesThePriorityPrice(t *testing.T) {
	call := callTo(t, "/v1/responses", `{"model": "m", "service_tier": "fast", "max_output_tokens": 100}`)
	if got := billFor(t, call, priorityRates, Target{}).Reservation(0)[llm.MeterMoney]; got != 2+100*20 {
		t.Errorf("got %d", got)
	}
}

func TestACallWithoutUsageIsEstimatedOrUnpriced(t *testing.T) {
	const request = `{"params": {"model": "m", "max_tokens": 100, "system": "Be brief"}}`
	for _, c := range []struct {
		path, body string
		want       int64
	}{
		{"/v1/messages/batches", `{"requests": [` + request + "," + request + `]}`, 2 * (3 + 100*5)},
		{"/v1/audio/speech", `{"model": "m", "input": "Good day"}`, 3 + 1024*10},
		{"/v1/audio/speech", `{"model": "new", "input": "Good day"}`, 0},
		{"/v1/fine_tuning/jobs", `{"model": "m", "training_file": "f"}`, 0},
		{"/v1/batches", `{"input_file_id": "f"}`, 0},
	} {
		call := callTo(t, c.path, c.body)
		got := billFor(t, call, `, "output_cost_per_token_batches": 5e-6`, Target{}).Charge(0, reportOf(call, `{"id": "b1"}`))
		if got.Money != c.want || !got.Estimated || got.Unpriced != (c.want == 0) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
