package input

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/textfile"
)

func TestToken(t *testing.T) {
	for text, want := range map[string]string{
		"admit_x": "admit_x", "\ufeffadmit_x\r\n": "admit_x", "\n admit_x \n\n": "admit_x", "\xff\xfea\x00\n\x00": "a",
		"": "", "\ufeff": "", "a b": "", "a\nb": "", "a\x00": "", "\xff\xfea\x00b": "", strings.Repeat("a", textfile.MaxTokenBytes+1): "",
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
