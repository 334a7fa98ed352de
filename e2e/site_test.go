package e2e

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func builtSite(t *testing.T) string {
	t.Helper()
	return releaseFiles(t, "ADMIT_SITE", "TestSite")
}

func TestSiteInABrowser(t *testing.T) {
	site := builtSite(t)
	runBrowser(t, harness.FindPlaywright(t), "page_site.py", []string{harness.FindChromium(t), site}, nil)
}

// Generators make a wrapper class for each field that has several types.
func TestSiteOpenAPIFieldsHaveOneType(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(builtSite(t), "openapi.json"))
	if err != nil {
		t.Fatal(err)
	}
	if unions := regexp.MustCompile(`"(type|oneOf|anyOf)":\s*\[`).FindAll(text, -1); len(unions) > 0 {
		t.Errorf("%d fields have several types", len(unions))
	}
}

func TestSiteOpenAPIPathsAreServed(t *testing.T) {
	var spec struct{ Paths map[string]any }
	text, err := os.ReadFile(filepath.Join(builtSite(t), "openapi.json"))
	if err != nil || json.Unmarshal(text, &spec) != nil || spec.Paths["/api/admit.v1.AdmissionService/Acquire"] == nil {
		t.Fatalf("the file lacks Acquire: %v", err)
	}
	node := harness.StartNode(t, harness.Folder(t))
	defer http.DefaultClient.CloseIdleConnections()
	for path := range spec.Paths {
		resp, err := http.Post("http://"+node.HTTPAddr()+path, "application/json", strings.NewReader(`{"no_such_field": 1}`))
		if err != nil {
			t.Fatal(err)
		}
		if _ = resp.Body.Close(); resp.StatusCode != http.StatusBadRequest {
			t.Errorf("%s: got %s, want 400 for the unknown field", path, resp.Status)
		}
	}
}
