package proxy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProviderKeyFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	routes := []Route{{ProviderKeyFile: file, ProviderKeyHeader: "Authorization"}, {ProviderKeyFile: file}}
	// The number is how many of the routes can send the key.
	for text, usable := range map[string]int{
		"sk-s3cret": 2, "s3cretKEY==": 2, "ATs3cret=0A1B": 2, "123:s3cret": 2,
		"Basic s3cret==": 1, `Token token="s3cret"`: 1,
		`"sk-s3cret"`: 0, "'sk-s3cret'": 0, "“sk-s3cret”": 0, "OPENAI_API_KEY=sk-s3cret": 0, `export K="s3cret"`: 0,
		"Authorization: Basic s3cret": 0, "s3cret\nX-Other: 1": 0, "": 0,
	} {
		if err := os.WriteFile(file, []byte(text+" \r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for n := 1; n <= len(routes); n++ {
			c, err := loadCredentials(&Config{Routes: routes[:n]})
			if (err == nil) != (n <= usable) || err == nil && c.providerKeys[file] != text || err != nil && strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%q in %d routes: got %v, %v", text, n, c, err)
			}
		}
	}
}

func TestABadFileKeepsOnlyItsOwnContent(t *testing.T) {
	dir := t.TempDir()
	cfg := &Config{Routes: []Route{{ProviderKeyFile: filepath.Join(dir, "a")}, {ProviderKeyFile: filepath.Join(dir, "b")}}}
	c := new(credentials)
	for _, step := range [][4]string{{"a1", "b1", "a1", "b1"}, {"", "b2", "a1", "b2"}, {"a3", "", "a3", "b2"}} {
		for i, r := range cfg.Routes {
			if err := os.WriteFile(r.ProviderKeyFile, []byte(step[i]), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var err error
		c, err = c.reload(cfg)
		if a, b := c.providerKeys[cfg.Routes[0].ProviderKeyFile], c.providerKeys[cfg.Routes[1].ProviderKeyFile]; a != step[2] || b != step[3] || (err == nil) != (step[0] == "a1") {
			t.Errorf("%q: got %s, %s, %v", step, a, b, err)
		}
	}
}
