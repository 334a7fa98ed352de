package input

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestToken(t *testing.T) {
	for text, want := range map[string]string{
		"admit_x": "admit_x", "\ufeffadmit_x\r\n": "admit_x", "\n admit_x \n\n": "admit_x", "\xff\xfea\x00\n\x00": "a",
		"": "", "\ufeff": "", "a b": "", "a\nb": "", "a\x00": "", "\xff\xfea\x00b": "", strings.Repeat("a", maxTokenBytes+1): "",
	} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Token(file); got != want || (err == nil) != (want != "") {
			t.Errorf("%.20q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestSyntaxErrorsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"```yaml\na: 1\n```\n":         "line 1: not valid YAML: remove the Markdown fence",
		"// note\n{\n \"a\": [1]\n}\n": "line 1: not valid YAML: a comment starts with #",
		"a:\n\t- b\n":                  "line 2: not valid YAML: found a tab character",
		"a: 1\nb: @team\n":             "starts with @, % or ` in quotes",
	} {
		if _, err := Document([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
