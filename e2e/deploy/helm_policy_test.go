package deploy

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// fakeKubernetes serves the ConfigMaps that the chart looks up, each with its policy.yaml. It returns a kubeconfig file.
func fakeKubernetes(t *testing.T, configMaps map[string]string) string {
	t.Helper()
	discovery := map[string]string{
		"/version": `{"major": "1", "minor": "36", "gitVersion": "v1.36.0"}`,
		"/api":     `{"versions": ["v1"]}`,
		"/apis": `{"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]},
			{"name": "policy", "versions": [{"groupVersion": "policy/v1", "version": "v1"}]}]}`,
		"/api/v1": `{"groupVersion": "v1", "resources": [{"name": "configmaps", "kind": "ConfigMap", "namespaced": true},
			{"name": "services", "kind": "Service", "namespaced": true}]}`,
		"/apis/apps/v1":   `{"groupVersion": "apps/v1", "resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": true}]}`,
		"/apis/policy/v1": `{"groupVersion": "policy/v1", "resources": [{"name": "poddisruptionbudgets", "kind": "PodDisruptionBudget", "namespaced": true}]}`,
	}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if text, ok := discovery[r.URL.Path]; ok {
			_, _ = io.WriteString(w, text)
		} else if policy, ok := configMaps[path.Base(r.URL.Path)]; ok {
			_ = json.NewEncoder(w).Encode(map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "data": map[string]string{"policy.yaml": policy}})
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(srv.Close)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	write(t, file, "{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: '"+srv.URL+"'}}]}")
	return file
}

func TestHelmUpgradeAppliesOnlyAChangedPolicy(t *testing.T) {
	t.Parallel()
	flag := withPolicy(t, "7")
	content, err := os.ReadFile(strings.TrimPrefix(flag, "--set-file=policy.content="))
	if err != nil {
		t.Fatal(err)
	}
	same := string(content)
	hook := regexp.MustCompile(`(?m)^  name: (admit-policy\S*)\n(?: .*\n)*? +helm.sh/hook: \S*?(\w+-upgrade)`)
	all := []string{"admit-policy post-upgrade", "admit-policy-pending post-upgrade", "admit-policy-pending pre-upgrade"}
	for name, c := range map[string]struct {
		live map[string]string
		want []string
	}{
		"unchanged":           {map[string]string{"admit-policy": same}, nil},
		"changed":             {map[string]string{"admit-policy": "pools: []"}, all},
		"first set":           {nil, all},
		"refused, then again": {map[string]string{"admit-policy": same, "admit-policy-pending": ""}, all},
	} {
		cmd := helmTemplate(t, flag, "--is-upgrade", "--dry-run=server", "--disable-openapi-validation", "--kubeconfig="+fakeKubernetes(t, c.live))
		cmd.Env = []string{"HOME=" + t.TempDir()}
		var got []string
		for _, match := range hook.FindAllStringSubmatch(output(t, cmd), -1) {
			got = append(got, match[1]+" "+match[2])
		}
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: an upgrade runs the hooks %q, want %q", name, got, c.want)
		}
	}
}
