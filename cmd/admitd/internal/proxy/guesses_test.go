package proxy_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
)

func TestAGuessIsMarkedAndLoggedOncePerModel(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}", reply(200, "application/json", `{"usage": {"input_tokens": 10, "cache_read_input_tokens": 10, "output_tokens": 1}}`)).start(`provider: openai
prices: {"*": {input: 1, output: 0, cache_read: 1}, listed: {input: 1, output: 0, cache_read: 1}, partial: {input: 1, output: 0}}`)
	for _, model := range []string{"new", "listed", "new", "partial"} {
		r.want(r.post("a", completions, `{"model": "`+model+`"}`), http.StatusOK, "")
	}
	r.callLines(4)
	row := r.ledger()
	if row.GetMeters()["money"] != 80 || row.GetEstimatedMeters()["money"] != 60 || strings.Count(r.log.String(), "is a guess") != 2 {
		t.Errorf("the ledger has %v, and the log:\n%s", row, &r.log)
	}
}

func TestTheWarningNamesTheSettingThatRemovesTheMark(t *testing.T) {
	t.Parallel()
	for setting, marked := range map[string]bool{"": true, "\nunbilled_fields: [usage.queue_ms]": false} {
		r := newRig(t, oneDollar+", usage: {}", reply(200, "application/json", `{"usage": {"input_tokens": 10, "output_tokens": 1, "queue_ms": 3}}`))
		r.start("provider: openai" + prices + setting)
		r.want(r.post("a", completions, `{"model": "big"}`), http.StatusOK, "")
		r.callLines(1)
		row := r.ledger()
		if (row.GetEstimatedMeters()["money"] > 0) != marked || strings.Contains(r.log.String(), "unbilled_fields") != marked {
			t.Errorf("with %q the ledger has %v, and the log:\n%s", setting, row, &r.log)
		}
	}
}

func TestUnpricedCallsAreCounted(t *testing.T) {
	t.Parallel()
	for ledger, want := range map[string]int64{"usage: {meters: [unpriced]}": 1, "usage: {}": 0} {
		r := newRig(t, ledger, reply(200, "application/json", `{"id": "b1"}`)).start("provider: openai\ncall_prices: {/v1/files: 0}" + anyPath + prices)
		batch := "/v1/batches/" + r.tagged("a", "b1")
		for _, path := range []string{"/v1/files", "/v1/batches", batch, batch + "/cancel"} {
			r.want(r.post("a", path, "{}"), http.StatusOK, "")
		}
		r.callLines(4)
		r.want(r.monitoring("/metrics"), http.StatusOK, `admit_proxy_unpriced_total{route="/"} 1`)
		if row := r.ledger(); row.GetMeters()["unpriced"] != want || row.GetEstimatedCost() != 1 {
			t.Errorf("%s: got %v", ledger, row)
		}
	}
}

func TestBedrocksInvokeSpendsTheBudget(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, reply(200, "application/json", "{}", "X-Amzn-Bedrock-Input-Token-Count: 200000", "X-Amzn-Bedrock-Output-Token-Count: 50000")).start("provider: openai\ncall_prices: {/model/*: 0}" + prices)
	r.want(r.post("a", "/model/big/invoke", `{"prompt": "Hello"}`), http.StatusOK, "")
	r.wantUsed("a", "", map[string]int64{"dollars": 1_000_000})
	refused := r.post("a", "/model/big/invoke", `{"messages": []}`)
	r.want(refused, http.StatusTooManyRequests, "insufficient_quota")
	var body struct{ Message string }
	err := json.Unmarshal([]byte(refused.body), &body)
	if err != nil || !strings.HasPrefix(body.Message, "admit: ") {
		t.Errorf("AWS's SDKs find no message in %s", refused.body)
	}
}

func TestBedrocksInvokeKeepsItsCallPrice(t *testing.T) {
	t.Parallel()
	r := newRig(t, "buckets: [{name: budget, scope: TENANT, meter: money, capacity: 5000000, one_shot: true}]",
		reply(200, "application/json", "{}", "X-Amzn-Bedrock-Input-Token-Count: 8000"))
	r.start("provider: anthropic\ncall_prices: {'/model/*': 0.25}" + prices)
	r.want(r.post("a", "/model/unlisted/invoke", `{"messages": []}`), http.StatusOK, "")
	r.wantUsed("a", "", map[string]int64{"budget": 250_000})
}
