package proxy_test

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestEveryMetricIsDocumented(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, reply(200, "application/json", `{"usage": {"prompt_tokens": 5}}`)).start("provider: openai" + prices)
	r.want(r.post("a", "/v1/completions", chat), http.StatusOK, "")
	r.want(r.post("a", "/v1/completions", "{"), http.StatusBadRequest, "")
	r.await(0, 0)
	page, err := os.ReadFile("../../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	names := func(pattern, text string) (all []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			all = append(all, m[1])
		}
		slices.Sort(all)
		return all
	}
	served, documented := names(`# TYPE (admit_\w+)`, r.monitoring("/metrics").body), names("\\| `(admit_(?:proxy|process|log)_\\w+)`", string(page))
	if len(served) == 0 || !slices.Equal(served, documented) {
		t.Errorf("the proxy serves\n%v, and the page has\n%v", served, documented)
	}
}
