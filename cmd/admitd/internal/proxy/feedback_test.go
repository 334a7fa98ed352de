package proxy_test

import (
	"net/http"
	"strings"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	bucketOfAll = "buckets: [{name: b, scope: POOL, capacity: 200000, refill: 5900, period: 59m, meter: tokens}]"
	bucketOfBig = "categories: {big: default}, buckets: [{name: b, scope: POOL, capacity: 99, refill: 99, period: 1s, charge: PERMIT, categories: [big]}]"
)

// refusing is a target that refuses the requests with a query.
func refusing(refusal http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.RawQuery != "" {
			refusal(w, req)
		}
	}
}

func TestWhomARefusalHoldsBack(t *testing.T) {
	t.Parallel()
	const long = "Retry-After: 600"
	limited := reply(429, "application/json", "{}", long)
	spent := reply(429, "", "", long, "x-ratelimit-remaining-requests: 0")
	tokensSpent := reply(429, "", "", long, "x-ratelimit-remaining-tokens: 0") // does not also empty bucketOfBig
	inStream := reply(200, events, `data: {"type":"error","error":{"code":"rate_limit_exceeded","message":"Please try again in 9m30s."}}`+"\n\n")
	for name, c := range map[string]struct {
		pool, path, request string
		refusal             http.HandlerFunc
		// refused and held have a letter for each tenant.
		refused, held string
	}{
		"one tenant":                 {bucketOfBig, completions, chat, limited, "a", "a"},
		"two tenants":                {bucketOfBig, completions, chat, limited, "ab", "ab"},
		"tokens are left":            {bucketOfAll, completions, chat, reply(429, "", "", long, "x-ratelimit-remaining-tokens: 20000"), "ab", "ab"},
		"without a model's bucket":   {bucketOfAll, completions, chat, spent, "a", "abc"},
		"a spent limit":              {bucketOfBig, completions, chat, spent, "a", "abc"},
		"overload":                   {bucketOfBig, completions, chat, reply(529, "", "", long), "ab", "abc"},
		"a 503":                      {bucketOfBig, completions, chat, reply(503, "", "", long), "a", "a"},
		"in a stream":                {bucketOfBig, completions, chat, inStream, "ab", "ab"},
		"no retry":                   {bucketOfBig, completions, chat, reply(429, "", "", "X-Should-Retry: false"), "ab", ""},
		"a 400":                      {bucketOfBig, completions, chat, reply(400, "", `{"error": {"type": "invalid_request_error"}}`, long), "ab", ""},
		"a 400 that says so":         {bucketOfBig, completions, chat, reply(400, "", `{"error": {"type": "rate_limit_error"}}`, long), "ab", "ab"},
		"the model's other endpoint": {bucketOfBig, "/v1/responses", chat, tokensSpent, "ab", ""},
		"another endpoint":           {bucketOfAll, "/v1/images/edits", chat, spent, "ab", ""},
		"another tier":               {bucketOfBig, completions, `{"service_tier": "flex", ` + chat[1:], spent, "ab", ""},
		"another model":              {bucketOfAll, completions, `{"model": "small"}`, spent, "ab", ""},
		"a model with a name alike":  {bucketOfBig, completions, `{"model": "big-mini"}`, tokensSpent, "ab", ""},
		"a fine-tuned model":         {bucketOfBig, completions, `{"model": "ft:big-2030:org::1"}`, spent, "a", "abc"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, c.pool, refusing(c.refusal)).start("provider: openai\nmax_wait: 0s" + anyPath)
			if c.path == "/v1/responses" { // it shares the model's bucket, which is spared only once both endpoints have used it
				r.want(r.post("c", completions, chat), http.StatusOK, "")
			}
			for _, tenant := range c.refused {
				r.post(string(tenant), c.path+"?refuse", c.request)
				r.await(0, 0)
			}
			var held string
			for _, tenant := range "abc" {
				if got := r.post(string(tenant), completions, chat); got.status != http.StatusOK {
					r.want(got, http.StatusTooManyRequests, "PROVIDER_PAUSED")
					held += string(tenant)
				}
			}
			if held != c.held {
				t.Errorf("%q are held, want %q", held, c.held)
			}
		})
	}
}

func TestResumingABucketEndsASharedPause(t *testing.T) {
	t.Parallel()
	r := newRig(t, bucketOfBig, refusing(reply(529, "", "", "Retry-After: 600"))).start("provider: openai")
	r.post("a", completions+"?refuse", chat)
	r.post("b", completions+"?refuse", chat)
	r.await(0, 0)
	if _, err := r.admit.Policy().Resume(t.Context(), &admitv1.ResumeRequest{Pool: "p", Target: &admitv1.ResumeRequest_Bucket{Bucket: "b"}}); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("a", completions, chat), http.StatusOK, "")
}

func TestHeadersLowerASharedBucketOnlyForItsOneModel(t *testing.T) {
	t.Parallel()
	r := newRig(t, strings.Replace(bucketOfAll, "5900", "118", 1), func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("X-Ratelimit-Limit-Tokens", req.FormValue("limit"))
		w.Header().Set("X-Ratelimit-Remaining-Tokens", req.FormValue("left"))
	}).start("provider: openai")
	for _, c := range []struct {
		model, query string
		used         int64
	}{{"big", "?limit=1&left=1", 1}, {"big", "?limit=2&left=150000", 50000}, {"small", "?limit=2&left=1", 50001}} {
		r.want(r.post("a", completions+c.query, `{"model": "`+c.model+`"}`), http.StatusOK, "")
		r.wantUsed("a", "", map[string]int64{"b": c.used})
	}
}

func TestARefusalSparesHigherLanes(t *testing.T) {
	t.Parallel()
	const (
		lanes  = "lanes: [{name: high}, {name: low}], categories: {U: high, B: low}, tenants: {overrides: [{id: v, lane: high}]}"
		bucket = ", buckets: [{name: b, scope: POOL, capacity: 99, refill: 99, period: 1s}]"
		// A call is a tenant's letter and its category, if it has one.
		all = "aU aB a cU cB c v"
	)
	for name, c := range map[string]struct {
		status                   int
		remaining, refused, held string
	}{
		"one tenant":       {429, "5", "aB", "aB a"},
		"two tenants":      {429, "5", "aB bB", "aB a"},
		"overload":         {503, "5", "aB bB", "aB a cB c"},
		"one urgent call":  {429, "5", "aU", "aU aB a"},
		"two urgent calls": {503, "5", "aU v", all},
		"a spent limit":    {429, "0", "aB", all},
	} {
		for where, pool := range map[string]string{"proxy": lanes, "cluster": lanes + bucket} {
			t.Run(name+" in the "+where, func(t *testing.T) {
				t.Parallel()
				refusal := reply(c.status, "", "", "Retry-After: 600", "x-ratelimit-remaining-requests: "+c.remaining)
				r := newRig(t, pool, refusing(refusal)).start("category_header: X-Category\nmax_wait: 0s")
				for call := range strings.FieldsSeq(c.refused) {
					r.post(call[:1], "/?refuse", "", "X-Category: "+call[1:])
					r.await(0, 0)
				}
				var held []string
				for call := range strings.FieldsSeq(all) {
					got := r.post(call[:1], "/", "", "X-Category: "+call[1:])
					if got.status != http.StatusOK {
						r.want(got, http.StatusTooManyRequests, "PROVIDER_PAUSED")
						held = append(held, call)
					}
				}
				if strings.Join(held, " ") != c.held {
					t.Errorf("%q are held, want %q", held, c.held)
				}
			})
		}
	}
}
