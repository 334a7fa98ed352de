package billing

import (
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var (
	moneyBudget = &admitv1.Bucket{Name: "budget", Scope: admitv1.Bucket_TENANT, Meter: llm.MeterMoney, Window: admitv1.Bucket_MONTH, Capacity: new(int64(50e6))}
	outputRate  = &admitv1.Bucket{Name: "output", Scope: admitv1.Bucket_POOL, Meter: llm.MeterOutput, Capacity: new(int64(1e6))}
)

// The targets of newBill.
const (
	asAsked = iota
	cheaper
	free
)

// newBill is for a prompt that is estimated at 100,000 tokens, and max_tokens of 1,000 unless fields has another.
func newBill(t *testing.T, fields string, buckets ...*admitv1.Bucket) *Bill {
	t.Helper()
	file, err := ParseLiteLLM([]byte(priceFile))
	if err != nil {
		t.Fatal(err)
	}
	file["plain"][0].Tiers = map[string]Rates{"flex": {}, "fast": {}}
	terms := &Terms{
		Provider: provider.Named("anthropic"), Prices: Prices{File: file, Tokens: map[string]Price{"local": {{}}}},
		Targets: []Target{asAsked: {}, cheaper: {Model: "plain"}, free: {Model: "local"}},
	}
	body := `{"model":"banded-20300101","max_tokens":1000,"system":"` + strings.Repeat("four", 99_999) + `"` + fields + `}`
	call, err := terms.Provider.Read(&provider.Request{Method: http.MethodPost, Path: "/v1/messages", Body: []byte(body)})
	if err != nil {
		t.Fatal(err)
	}
	bill, err := New(terms, NewMeters(buckets, nil), &call, "", "/v1/messages")
	if err != nil {
		t.Fatal(err)
	}
	return bill
}

func TestABudgetReservesOnlyWhatTheCallAsksFor(t *testing.T) {
	const input = 125_000 // with the margin
	for fields, want := range map[string]int64{
		``:                                             input*2 + 1000*10,
		`,"max_tokens":32000`:                          input*2 + 32_000*10,
		`,"service_tier":"auto"`:                       input*2 + 1000*10,
		`,"service_tier":"flex"`:                       input*1 + 1000*5,
		`,"speed":"fast"`:                              input*12 + 1000*60,
		`,"cache_control":{"type":"ephemeral"}`:        input*2.5 + 1000*10,
		`,"cache_control":{"ttl":"5m"}`:                input*2.5 + 1000*10,
		`,"cache_control":{"ttl":"1h"}`:                input*3 + 1000*10,
		`,"user":"\"cache_control\":{\"ttl\":\"1h\"}"`: input*2 + 1000*10,
		`,"system":"` + strings.Repeat("four", 179_999) + `"`: 225_000*4 + 1000*15, // the margin reaches the long band
	} {
		if got := newBill(t, fields, moneyBudget).Reservation(asAsked)[llm.MeterMoney]; got != want {
			t.Errorf("%.60s: got %d, want %d", fields, got, want)
		}
	}
}

func TestLoweredHasTheRealInputAndAllOfMaxTokens(t *testing.T) {
	bill := newBill(t, `,"max_tokens":32000,"cache_control":{}`, moneyBudget, outputRate)
	got := bill.Lowered(asAsked, provider.Usage{provider.CacheRead: 99_000, provider.CacheWrite: 1000})
	if got[llm.MeterMoney] != 99_000*0.2+1000*2.5+32_000*10 || got[llm.MeterOutput] != 1024 {
		t.Errorf("got %v", got)
	}
}

func TestEachTargetHasItsModelsPrice(t *testing.T) {
	bill := newBill(t, "", moneyBudget)
	for target, want := range []int64{asAsked: 300, cheaper: 140, free: 0} {
		got, _ := bill.Money(target, provider.Report{Usage: provider.Usage{provider.Input: 100, provider.Output: 10}})
		if got != want || bill.Free(target) != (want == 0) {
			t.Errorf("target %d costs %d, and is free: %t; want %d", target, got, bill.Free(target), want)
		}
		for than := range 3 {
			if got := bill.Dearer(target, than); got != (target < than) {
				t.Errorf("target %d is dearer than %d: %t", target, than, got)
			}
		}
	}
	if newBill(t, "", outputRate).Dearer(asAsked, free) {
		t.Error("a target is dearer although no bucket counts money")
	}
}

func TestMoneyGoesByWhatWasServed(t *testing.T) {
	file, err := ParseLiteLLM([]byte(`{
		"m": {"input_cost_per_token": 1e-6, "output_cost_per_token": 2e-6, "output_cost_per_reasoning_token": 7e-6, "provider_specific_entry": {"us": 1.1}},
		"m-2030-01-01": {"input_cost_per_token": 5e-6, "search_context_cost_per_query": {"search_context_size_medium": 0.01}}}`))
	if err != nil {
		t.Fatal(err)
	}
	terms := &Terms{
		Provider: provider.Named("openai"), Prices: Prices{File: file, Tokens: map[string]Price{"agreed": {{Rates: Rates{provider.Input: 3}}}}},
		Targets: []Target{{}, {Model: "agreed"}, {Model: "unlisted"}},
	}
	bill, err := New(terms, NewMeters(nil, nil), callTo(t, "/v1/responses", `{"model": "m"}`), "", "")
	if err != nil {
		t.Fatal(err)
	}
	input, search := provider.Usage{provider.Input: 100}, provider.Usage{provider.WebSearch: 1}
	for name, c := range map[string]struct {
		target  int
		report  provider.Report
		want    int64
		guessed bool
	}{
		"an unknown name":                   {0, provider.Report{Usage: input, Model: "other"}, 100, true},
		"a dearer snapshot":                 {0, provider.Report{Usage: input, Model: "m-2030-01-01"}, 500, false},
		"one's own price before the file's": {1, provider.Report{Usage: input, Model: "m-2030-01-01"}, 300, false},
		"another target's price":            {2, provider.Report{Usage: input, Model: "unlisted"}, 100, true},
		"a region":                          {0, provider.Report{Usage: input, Region: "us"}, 110, false},
		"reasoning":                         {0, provider.Report{Usage: provider.Usage{provider.Output: 1, provider.Reasoning: 10}}, 72, false},
		"a search":                          {0, provider.Report{Usage: search, Model: "m-2030-01-01"}, 10_000, false},
		"a search without a price":          {0, provider.Report{Usage: search}, 0, true},
	} {
		if got, guess := bill.Money(c.target, c.report); got != c.want || (guess != "") != c.guessed {
			t.Errorf("%s: got %d, guess %q; want %d, %t", name, got, guess, c.want, c.guessed)
		}
	}
}

// Each output token costs 1.
func TestACallWithoutALimitReservesItsModelsLimit(t *testing.T) {
	file, err := ParseLiteLLM([]byte(`{
		"filed":  {"input_cost_per_token": 0, "output_cost_per_token": 1e-6, "max_output_tokens": 4000},
		"agreed": {"input_cost_per_token": 1, "max_output_tokens": 5000},
		"own":    {"input_cost_per_token": 1, "max_output_tokens": 5000},
		"odd":    {"input_cost_per_token": 0, "output_cost_per_token": 1e-6, "max_output_tokens": "many"}}`))
	if err != nil {
		t.Fatal(err)
	}
	price := func(limit int64) Price {
		return Price{{Rates: Rates{provider.Output: 1}, Limits: provider.Limits{Output: limit}}}
	}
	prices := Prices{File: file, Tokens: map[string]Price{"agreed": price(0), "own": price(6000), "bare": price(0), "*": price(7000)}}
	tokenBudget := &admitv1.Bucket{Name: "tokens", Meter: "output.budget", OneShot: true}
	meters := NewMeters([]*admitv1.Bucket{moneyBudget, tokenBudget, outputRate}, nil)
	for _, c := range []struct {
		fields, fallback    string
		setting             int64
		money, tokens, rate int64
	}{
		{`"model": "filed-2030-01-01"`, "", 0, 4000, 4000, 1024},
		{`"model": "filed", "n": 2`, "", 0, 8000, 8000, 2048},
		{`"model": "filed", "max_tokens": 9000`, "", 50, 9000, 9000, 1024},
		{`"model": "filed"`, "", 3000, 3000, 3000, 1024},
		{`"model": "filed"`, "", 9000, 4000, 4000, 1024},
		{`"model": "bare"`, "", 9000, 9000, 9000, 1024},
		{`"model": "agreed"`, "", 0, 5000, 5000, 1024},
		{`"model": "own"`, "", 0, 6000, 6000, 1024},
		{`"model": "new"`, "", 0, 7000, 7000, 1024},
		{`"model": "bare"`, "", 0, 128_000, 128_000, 1024},
		{`"model": "odd"`, "", 0, 128_000, 128_000, 1024},
		{`"model": "filed"`, "own", 0, 4000, 6000, 1024},
		{`"model": "filed"`, "unlisted", 0, 4000, 128_000, 1024},
	} {
		terms := &Terms{Provider: provider.Named("openai"), Prices: prices, Targets: []Target{{}, {Model: c.fallback}}}
		req := &provider.Request{Method: http.MethodPost, Path: "/v1/responses", Body: []byte("{" + c.fields + "}")}
		if c.setting > 0 {
			req.LimitOutput(func(model string) int64 { return terms.OutputLimit(model, c.setting) })
		}
		call, _ := terms.Provider.Read(req)
		bill, err := New(terms, meters, &call, "", "")
		if err != nil {
			t.Fatal(err)
		}
		for _, got := range []Costs{bill.Reservation(0), bill.Lowered(0, provider.Usage{provider.Input: 1})} {
			if got["money"] != c.money || got["output.budget"] != c.tokens || got["output"] != c.rate || bill.Dearer(1, 0) != (c.fallback != "") {
				t.Errorf("%+v: got %v, and the fallback is dearer: %t", c, got, bill.Dearer(1, 0))
			}
		}
	}
}

// The model costs 1 for input, and reads up to 200,000 tokens.
func TestABudgetReservesUnseenInput(t *testing.T) {
	const shown, output = 125, 10
	for _, c := range []struct {
		fields                  string
		reported, want, lowered int64
	}{
		{`"store": true`, 90, shown, 90},
		{`"instructions": [{"type": "input_file"}]`, 7000, 200_000, 7000},
		{`"tools": [{"type": "mcp"}]`, 7000, 200_000, 200_000},
		{`"previous_response_id": "resp_1"`, 300_000, 200_000, 300_000},
	} {
		call := callTo(t, "/v1/responses", `{"model": "m", "max_output_tokens": 1, "input": "`+strings.Repeat("four", 99)+`", `+c.fields+`}`)
		bill := billFor(t, call, `, "max_input_tokens": 200000`, Target{})
		got, lowered := bill.Reservation(0)[llm.MeterMoney], bill.Lowered(0, provider.Usage{provider.Input: c.reported})[llm.MeterMoney]
		if got != c.want+output || lowered != c.lowered+output {
			t.Errorf("%+v: reserves %d, and then %d", c, got, lowered)
		}
	}
}

func TestABudgetReservesARegionsSurcharge(t *testing.T) {
	call := callTo(t, "/v1/responses", `{"model": "m", "max_output_tokens": 100}`)
	for _, c := range []struct {
		price, host string
		want        int64
	}{
		{`, "regional_endpoint_uplift_multiplier": 2`, "aiplatform.googleapis.com", 1001},
		{`, "regional_endpoint_uplift_multiplier": 2`, "us-east5-aiplatform.googleapis.com", 2002},
		{`, "provider_specific_entry": {"us": 2}`, "api.anthropic.com", 2002},
	} {
		if got := billFor(t, call, c.price, Target{Surcharge: SurchargeAt(c.host)}).Reservation(0)[llm.MeterMoney]; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
