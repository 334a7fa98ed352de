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
