package proxy_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
)

const perUser = "buckets: [{name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 1h, charge: PERMIT}]"

func TestEachUserHasALimit(t *testing.T) {
	t.Parallel()
	r := newRig(t, perUser, ok).start("max_wait: 0s\nkeys: [{name: user, header: X-User, field: metadata.user_id, required: true}]")
	long := strings.Repeat("x", 300)
	for inHeader, inBody := range map[string]string{"u1": `"u\u0031"`, "42": "42", long + "1": `"` + long + `1"`, long + "2": `"` + long + `2"`} {
		r.want(r.post("a", "/", `{"metadata": {"user_id": `+inBody+`}}`), http.StatusOK, "")
		r.want(r.post("a", "/", "", "X-User: "+inHeader), http.StatusTooManyRequests, "KEY_RATE")
	}
	r.want(r.post("b", "/", "", "X-User: u1"), http.StatusOK, "")
	r.want(r.post("a", "/", `{"metadata": 1}`), http.StatusBadRequest, "X-User or the body's field metadata.user_id must name the user")
	if strings.Contains(r.log.String(), "no request reaches") {
		t.Errorf("the log has a false warning:\n%s", &r.log)
	}
}

func TestALimitThatCannotCountDoesNotStart(t *testing.T) {
	t.Parallel()
	const tokens = "categories: {llm: default}, buckets: [{name: tpm, scope: POOL, capacity: 9, refill: 9, period: 1m, meter: total"
	const keys = "keys: [{name: user, header: X-User}]"
	ofGPT := "categories: {chat: default, gpt-4o: default}, " + strings.Replace(perUser, "}]", ", categories: [gpt-4o]}]", 1)
	for _, c := range []struct{ pool, settings, want string }{
		{perUser, "", `keys: the bucket "per-user" counts by the key "user"`},
		{perUser, "provider: openai", `keys: the bucket "per-user"`},
		{tokens + "}]", "", `provider: the bucket "tpm" counts total`},
		{tokens + "}]", "provider: openai", ""},
		{tokens + ", categories: [llm]}]", "", ""},
		{perUser, "routes: [{LLM, path: /a, " + keys + "}, {LLM, path: /b}]", "the route /b never sends; add it to the route's keys, or give the bucket categories"},
		{perUser, "routes: [{LLM, path: /a, " + keys + "}, {LLM, path: /b, " + keys + "}]", ""},
		{ofGPT, "provider: openai", "never sends"},
		{ofGPT, "category_header: X-Category", "never sends"},
		{ofGPT, "provider: openai\ncategory_header: X-Category\ncategories: [{category: chat}]", ""},
		{ofGPT, "provider: openai\ncategories: [{model: gpt-*, category: chat}]", ""},
		{ofGPT, "provider: openai\ncategories: [{path: /v1/embeddings, category: chat}]", "never sends"},
		{ofGPT, "provider: openai\ncategories: [{header: X-Big, category: gpt-4o}, {category: chat}]", "never sends"},
		{ofGPT, "routes: [{LLM, models: [gpt-*], " + keys + "}, {LLM, models: [llama*]}, {LLM}]", ""},
		{ofGPT, "routes: [{LLM, models: [gpt-4o], " + keys + "}, {LLM}]", "never sends"}, // gpt-4o-mini
		{ofGPT, "routes: [{LLM, models: [gpt-4o-mini*]}]", "never sends"},
		{ofGPT, "routes: [{LLM, models: ['*-mini']}]", "never sends"},
		{ofGPT, "routes: [{LLM, models: [llama*], categories: [{model: '*-70b', category: gpt-4o}]}]", "never sends"},
	} {
		r := newRig(t, c.pool, ok)
		file := "pool: p\ntarget: " + r.target.URL + "\n" + c.settings
		if strings.HasPrefix(c.settings, "routes") {
			file = strings.ReplaceAll(c.settings, "LLM", "provider: openai, pool: p, target: '"+r.target.URL+"'")
		}
		ctx, stop := context.WithCancel(t.Context())
		err := proxy.Run(ctx, r.config("tenant_header: X-Tenant\n"+file), slog.New(slog.DiscardHandler), func(*proxy.Proxy) { stop() })
		stop()
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// An embedded node keeps a stored policy that did not come from policy_file, and admitctl cannot reach it while it is down.
func TestARefusedStartSaysHowToChangeThePolicy(t *testing.T) {
	t.Parallel()
	r := newRig(t, perUser, ok)
	for embedded, want := range map[bool]string{true: "--force", false: "admitctl policy apply"} {
		cfg := r.config("pool: p\ntenant: a\ntarget: " + r.target.URL)
		cfg.Embedded = embedded
		ctx, stop := context.WithCancel(t.Context())
		err := proxy.Run(ctx, cfg, slog.New(slog.DiscardHandler), func(*proxy.Proxy) { stop() })
		stop()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestAStartNamesTheBucketsThatCannotWork(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ pool, settings, want string }{
		{"usage: {by: [user]}, " + perUser, "provider: openai", "callers can avoid this KEY bucket"},
		{bucketOfBig, "", "select one of its categories"},
	} {
		if r := newRig(t, c.pool, ok).start(c.settings); !strings.Contains(r.log.String(), c.want) {
			t.Errorf("the log lacks %q:\n%s", c.want, &r.log)
		}
	}
}
