package proxy_test

import (
	"net/http"
	"testing"
)

func TestARouteWithModelsForwardsOnlyNamedListings(t *testing.T) {
	t.Parallel()
	for settings, statuses := range map[string]map[string]int{
		"": {"/v1/files": 200},
		"models: [m]": {
			"/v1/files": 404, "/v1/files/": 404, "/v1/files//;a": 404, "/v1/%66iles?limit=1": 404, "/v1/messages/batches": 404,
			"/v1/files/f1": 200, "/v1/files/f1/content": 200, "/v1/vector_stores/v1/files": 200,
		},
		"models: [m]\nallow_paths: [/v1/*, /v1/files/*]":             {"/v1/files": 404, "/v1/files/": 404, "/v1/files/f1": 200},
		"models: [m]\nallow_paths: [/v1/*, /v1/files, /v1/batches*]": {"/v1/files": 200, "/v1/batches": 200, "/v1/containers": 404},
	} {
		r := newRig(t, "", ok).start("provider: openai\n" + settings)
		r.want(r.post("a", "/v1/files", ""), http.StatusOK, "done")
		for path, want := range statuses {
			for _, body := range []string{"", `{"model": "m"}`} {
				got := r.do(http.MethodGet, path, body, "X-Tenant: a")
				if got.status != want {
					t.Errorf("with %q, GET %s %s: got %d %s, want %d", settings, path, body, got.status, got.body, want)
				}
			}
		}
	}
}
