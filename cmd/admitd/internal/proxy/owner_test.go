package proxy_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// tagged returns a provider's ID as a tenant sees it. Clients store that, so its format must never change.
func (r *rig) tagged(tenant, id string) string {
	r.t.Helper()
	resp, err := r.admit.Policy().GetPool(r.t.Context(), &admitv1.GetPoolRequest{Pool: "p", WithSecret: true})
	if err != nil || len(resp.GetSecret()) == 0 {
		r.t.Fatalf("the pool has no secret: %v", err)
	}
	mac := hmac.New(sha256.New, resp.GetSecret())
	fmt.Fprintf(mac, "%d:%s%s", len(tenant), tenant, id)
	return id + "_" + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:6])
}

// describesRequest responds with the object obj1, and with the request that it got.
func describesRequest(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	fmt.Fprintf(w, `{"id": "obj1", "got": %q}`, req.URL.Path+" "+string(body))
}

func TestAStoredObjectBelongsToItsTenant(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", describesRequest).start("provider: openai")
	id := r.tagged("a", "obj1")
	r.want(r.post("a", "/v1/responses", `{"store": false}`), http.StatusOK, `"id": "`+id+`"`)
	for _, c := range []struct{ method, path, body string }{
		{"POST", "/v1/responses", `{"previous_response_id": "$"}`},
		{"POST", "/v1/responses/compact", `{"previous_response_id": "$"}`},
		{"POST", "/v1/responses/input_tokens", `{"conversation": {"id": "$"}}`},
		{"POST", "/v1beta/interactions", `{"previous_interaction_id": "$"}`},
		{"GET", "/openai/v1/%72esponses/$", ""},
		{"DELETE", "/v1/conversations/$/items/msg", ""},
		{"POST", "/v1beta/interactions/$/cancel", ""},
	} {
		ask := func(tenant, id string) response {
			return r.do(c.method, strings.Replace(c.path, "$", id, 1), strings.Replace(c.body, "$", id, 1), "X-Tenant: "+tenant)
		}
		own := ask("a", id)
		r.want(own, http.StatusOK, `"id": "`+id+`"`)
		if strings.Count(own.body, id) != 1 || strings.Count(own.body, "obj1") != 2 {
			t.Errorf("%v: the target did not get its own ID: %s", c, own.body)
		}
		calls := r.calls.Load()
		r.want(ask("b", id), http.StatusNotFound, `"code":"not_found"`)
		r.want(ask("b", "obj1"), http.StatusNotFound, "was not found")
		if r.calls.Load() != calls {
			t.Errorf("%v: another tenant's call reached the target", c)
		}
	}
	r.want(r.do("GET", "/v1/conversations/"+id+"/items/obj1", "", "X-Tenant: a"), http.StatusOK, `"id": "obj1"`)
	r.want(r.post("b", "/v1/responses?previous%5Fresponse_id=obj1", "{}"), http.StatusBadRequest, "not in the query")
}

func TestAnAccountThatTenantsDoNotShareNeedsNoTags(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"tenant_header: X-Tenant", "tenant: a\nprovider: openai", "tenant_header: X-Tenant\nprovider: openai\npass_credentials: true"} {
		r := newRig(t, "", describesRequest)
		r.startWith("pool: p\ntarget: " + r.target.URL + "\n" + settings)
		r.want(r.post("a", "/v1/responses", `{"previous_response_id": "obj1"}`), http.StatusOK, `"id": "obj1"`)
	}
}

func TestWithoutTheSecretOnlyStatelessCallsPass(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", describesRequest)
	id := r.tagged("a", "obj1")
	r.node.Stop()
	r.start("provider: openai\nfail_open: true\ndecision_timeout: 200ms\nmax_wait: 0s")
	r.want(r.post("a", "/v1/responses", "{}"), http.StatusOK, `"id": "obj1"`)
	for _, id := range []string{id, "obj1"} {
		r.want(r.post("a", "/v1/responses", `{"previous_response_id": "`+id+`"}`), http.StatusServiceUnavailable, "cannot check")
	}
}
