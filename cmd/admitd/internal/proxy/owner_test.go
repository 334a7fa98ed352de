package proxy_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"regexp"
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

// In these tables, $ is an ID: the provider's at the target, and the tenant's at the caller.
const (
	geminiFile = "https://generativelanguage.googleapis.com/v1beta/files/$"
	batchForm  = "--b\r\nContent-Disposition: form-data; name=\"purpose\"\r\n\r\nbatch\r\n" +
		"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.jsonl\"\r\n\r\n{\"url\": \"/v1/responses\"}\n{\"body\": %s}\n\r\n--b--\r\n"
)

func withID(text, id string) string { return strings.ReplaceAll(text, "$", id) }

func TestOnlyItsTenantCanNameAThreadFileOrBatch(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		fmt.Fprintf(w, `{"got": %q}`, req.URL.RequestURI()+" "+string(body))
	}).start("provider: openai\nrefuse_uncounted: false")
	id := r.tagged("a", "obj1")
	for _, c := range []struct{ method, path, body string }{
		{"POST", "/v1/messages", `{"thread": {"type": "continue", "previous_message_id": "$"}}`},
		{"POST", "/v1/messages", `{"messages": [{"content": [{"content": [{"source": {"file_id": "$"}}]}]}]}`},
		{"POST", "/v1/messages/count_tokens", `{"container": {"id": "$"}}`},
		{"POST", "/v1/messages/batches", `{"requests": [{"params": {"container": "$"}}]}`},
		{"POST", "/v1/chat/completions", `{"messages": [{"content": [{"file": {"file_id": "$"}}]}]}`},
		{"POST", "/v1/responses", `{"tools": [{"vector_store_ids": ["$", "$"]}]}`},
		{"POST", "/v1/responses", `{"prompt": {"variables": {"metadata": {"file_id": "$"}}}}`},
		{"POST", "/v1/batches", `{"input_file_id": "$"}`},
		{"POST", "/v1/files", fmt.Sprintf(batchForm, `{"input": [{"content": [{"file_id": "$"}]}]}`)},
		{"POST", "/v1/files", fmt.Sprintf(batchForm, `{"conversation": "$"}`)},
		{"POST", "/v1/videos", "--b\r\nContent-Disposition: form-data; name=\"input_reference[file_id]\"\r\n\r\n$\r\n--b--\r\n"},
		{"POST", "/v1beta/models/m:generateContent", `{"contents": [{"parts": [{"fileData": {"fileUri": "` + geminiFile + `"}}]}]}`},
		{"POST", "/v1beta/models/m:generateContent", `{"cachedContent": "cachedContents/$"}`},
		{"POST", "/v1beta/models/m:batchGenerateContent", `{"batch": {"inputConfig": {"requests": {"requests": [{"request": {"cachedContent": "cachedContents/$"}}]}}}}`},
		{"POST", "/v1beta/interactions", `{"input": [{"result": [{"uri": "` + geminiFile + `"}]}]}`},
		{"POST", "/upload/v1beta/files", `{"file": {"name": "files/$"}}`},
		{"GET", "/v1/files/$/content", ""},
		{"DELETE", "/v1/files/$", ""},
		{"GET", "/v1/vector_stores/$/files?after=$", ""},
		{"POST", "/v1/uploads/$/complete", "{}"},
		{"GET", "/v1/messages/batches/$/results", ""},
		{"POST", "/v1beta/batches/$:cancel", ""},
	} {
		ask := func(tenant, id string) response {
			return r.do(c.method, withID(c.path, id), withID(c.body, id), "X-Tenant: "+tenant, "Content-Type: multipart/form-data; boundary=b")
		}
		r.want(ask("a", id), http.StatusOK, fmt.Sprintf("%q", withID(c.path+" "+c.body, "obj1")))
		calls := r.calls.Load()
		r.want(ask("b", id), http.StatusNotFound, "was not found")
		r.want(ask("b", "obj1"), http.StatusNotFound, "was not found")
		if r.calls.Load() != calls {
			t.Errorf("%v: another tenant's call reached the target", c)
		}
	}
	for _, body := range []string{
		`{"messages": [{"content": [{"type": "tool_use", "input": {"file_id": "x", "container": "web"}}]}], "metadata": {"file_id": "x"}}`,
		`{"tools": [{"input_schema": {"properties": {"file_id": {"type": "string"}}, "default": {"file_id": 1}}}], "request_id": "x"}`,
		`{"parts": [{"fileData": {"fileUri": "https://example.com/v1/files/x"}}, {"functionResponse": {"response": {"file_id": "x"}}}]}`,
	} {
		r.want(r.post("b", "/v1/messages", body), http.StatusOK, fmt.Sprintf("%q", "/v1/messages "+body))
	}
	twoPurposes := strings.Replace(batchForm, "--b--", "--b\r\nContent-Disposition: form-data; name=purpose\r\n\r\nvision\r\n--b--", 1)
	r.want(r.post("b", "/v1/files", twoPurposes, "Content-Type: multipart/form-data; boundary=b"), http.StatusBadRequest, "one purpose")
	clean := fmt.Sprintf(batchForm, `{"conversation": "$"}`)
	saved := strings.Replace(withID(clean, id), `{"url"`, "\ufeff"+`{"url"`, 1)
	r.want(r.post("a", "/v1/files", saved, "Content-Type: multipart/form-data; boundary=b"), http.StatusOK, fmt.Sprintf("%q", "/v1/files "+withID(clean, "obj1")))
	const diagnostics = `{"diagnostics": {"previous_message_id": "$"}}`
	r.want(r.post("a", "/v1/messages", withID(diagnostics, id)), http.StatusOK, `\"obj1\"`)
	r.want(r.post("b", "/v1/messages", withID(diagnostics, id)), http.StatusOK, "null")
	r.want(r.post("b", "/v1beta/models/m:generateContent", `{"fileUri": "files/obj2?/files/`+r.tagged("b", "obj1")+`"}`), http.StatusNotFound, "was not found")
	r.want(r.post("b", "/v1beta/models/m:batchGenerateContent", `{'batch': {}}`), http.StatusBadRequest, "JSON")
	r.want(r.post("b", "/upload/v1beta/files?upload_id=1", `{"file_id": "x"}`, "X-Goog-Upload-Command: upload, finalize"), http.StatusOK, `\"x\"`)
}

func TestAnUploadToGeminiGetsANameThatShowsItsTenant(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", describesRequest).start("provider: gemini\nrefuse_uncounted: false")
	start := r.post("a", "/upload/v1/files", `{"file": {"displayName": "report"}}`, "X-Goog-Upload-Command: start")
	r.want(start, http.StatusOK, "report")
	name := regexp.MustCompile(`files/([a-z0-9]{26})([0-9a-f]{12})\b`).FindStringSubmatch(start.body)
	if name == nil {
		t.Fatalf("the file has no name: %s", start.body)
	}
	tag, _ := base64.RawURLEncoding.DecodeString(r.tagged("a", name[1])[27:])
	if want := fmt.Sprintf("%x", tag); name[2] != want { // clients store these names too
		t.Errorf("the name ends in %s, want %s", name[2], want)
	}
	r.want(r.do("GET", "/v1/"+name[0], "", "X-Tenant: a"), http.StatusOK, name[0])
	r.want(r.do("GET", "/v1/"+name[0], "", "X-Tenant: b"), http.StatusNotFound, "was not found")
}

func TestAResponseHasTagsOnlyOnTheTenantsObjects(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
		io.WriteString(w, req.Header.Get("X-Reply"))
	}).start("provider: openai\nrefuse_uncounted: false\ncall_prices: {GET /v1/batches: 0}")
	id := r.tagged("a", "obj1")
	for _, c := range []struct{ method, path, reply string }{
		{"POST", "/v1/messages", `{"id": "$", "container": {"id": "$"}, "content": [{"id": "x", "input": {"file_id": "x"}}, {"content": {"file_id": "$"}}]}`},
		{"POST", "/v1/messages", `{"type": "message_start", "message": {"id": "$"}}`},
		{"GET", "/v1/messages/batches/$/results", `{"custom_id": "x", "result": {"message": {"id": "$", "content": [{"file_id": "$"}]}}}`},
		{"POST", "/v1/chat/completions", `{"id": "x"}`},
		{"POST", "/v1/responses", `{"prompt": {"variables": {"a": {"file_id": "$"}, "file_id": "x", "a.file_id": "x"}}, "file_id` + strings.Repeat("_", 40) + `a": "x"}`},
		{"POST", "/v1/files", `{"id": "$", "filename": "files/x"}`},
		{"GET", "/v1/files/$/content", `{"id": "x", "file_id": "x"}`},
		{"GET", "/v1beta/files/$:download", `{"id": "x"}`},
		{"GET", "/v1/batches/$", `{"id": "$", "input_file_id": "$", "output_file_id": "$", "metadata": {"name": "files/x", "file_id": "x"}}`},
		{"GET", "/v1/batches", `{"data": [{"id": "x", "output_file_id": "x"}]}`},
		{"POST", "/v1/uploads/$/parts", `{"id": "x"}`},
		{"POST", "/v1/uploads/$/complete", `{"id": "$", "file": {"id": "$"}}`},
		{"POST", "/v1/vector_stores", `{"id": "$", "name": "files/x"}`},
		{"GET", "/v1/vector_stores/$/files", `{"data": [{"id": "$", "vector_store_id": "$"}], "last_id": "$"}`},
		{"GET", "/v1/conversations/$/items/x", `{"id": "x", "content": [{"file_id": "$"}]}`},
		{"POST", "/upload/v1beta/files", `{"file": {"name": "files/$", "uri": "` + geminiFile + `", "downloadUri": "` + geminiFile + `:download?alt=media"}}`},
		{"POST", "/v1beta/models/m:batchGenerateContent", `{"name": "batches/$", "metadata": {"output": {"responsesFile": "files/$"}}}`},
	} {
		got := r.do(c.method, withID(c.path, id), map[string]string{"POST": "{}"}[c.method], "X-Tenant: a", "X-Reply: "+withID(c.reply, "obj1"))
		r.want(got, http.StatusOK, withID(c.reply, id))
	}
	got := r.do("GET", "/v1/messages/batches/"+id, "", "X-Tenant: a", `X-Reply: {"results_url": "https://api.anthropic.com/v1/messages/batches/obj1/results"}`)
	r.want(got, http.StatusOK, `"/v1/messages/batches/`+id+`/results"`)
}

func TestABatchInPiecesIsRefusedOnASharedAccount(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", ok).start("provider: openai\nrefuse_uncounted: false")
	file := "files/" + r.tagged("a", "obj1")
	for path, body := range map[string]string{
		"/v1/uploads":                           `{"purpose": "batch"}`,
		"/v1beta/models/m:batchGenerateContent": `{"batch": {"input_config": {"file_name": "` + file + `"}}}`,
		"/v1beta/openai/batches":                `{"input_file_id": "` + file + `"}`,
	} {
		r.want(r.post("a", path, body), http.StatusBadRequest, "uploaded in pieces")
	}
	r.want(r.post("a", "/v1/uploads", `{"purpose": "user_data"}`), http.StatusOK, "")
}
