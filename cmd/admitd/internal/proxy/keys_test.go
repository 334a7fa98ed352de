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
	for _, c := range []struct{ pool, settings, want string }{
		{perUser, "", `keys: the bucket "per-user" counts by the key "user"`},
		{perUser, "provider: openai", `keys: the bucket "per-user"`},
		{tokens + "}]", "", `provider: the bucket "tpm" counts total`},
		{tokens + "}]", "provider: openai", ""},
		{tokens + ", categories: [llm]}]", "", ""},
	} {
		r := newRig(t, c.pool, ok)
		ctx, stop := context.WithCancel(t.Context())
		err := proxy.Run(ctx, r.config("pool: p\ntenant: a\ntarget: "+r.target.URL+"\n"+c.settings), slog.New(slog.DiscardHandler), func(*proxy.Proxy) { stop() })
		stop()
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %v", c, err)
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
