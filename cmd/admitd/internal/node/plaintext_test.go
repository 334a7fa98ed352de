package node

import (
	"net/http"
	"testing"
)

func TestInsecurePlaintextAcceptsWritesFromAMesh(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.InsecurePlaintext, cfg.HTTPAllowedHosts = true, []string{"admit.example"}
	cfg.HTTPReadOnly = new(false)
	url := "http://" + startNode(t, cfg).HTTPAddr() + acquireRoute
	for header, want := range map[string]int{
		"Host: admit.example":          200,
		"Host: other.example":          403,
		"Origin: http://other.example": 403,
	} {
		if got, text := sendHTTP(t, http.DefaultClient, url, acquireBody, header, "X-Forwarded-Proto: http"); got != want {
			t.Errorf("%s: got %d %s, want %d", header, got, text, want)
		}
	}
}
