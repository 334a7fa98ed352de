package client_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/client"
)

func TestCredentialFiles(t *testing.T) {
	_, addr, ca := secured(t)
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	pem, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	large := write(strings.Repeat("a", 4<<20+1))
	for _, tt := range []struct{ ca, cert, key, token, want string }{
		{ca: write("\ufeff" + string(pem)), token: write("\ufeffsecret\r\n")},
		{ca: large, want: "at most 4194304 bytes"},
		{ca: ca, cert: large, key: ca, want: "at most 4194304 bytes"},
		{ca: ca, cert: ca, key: large, want: "at most 4194304 bytes"},
		{ca: ca, token: large, want: "at most 16384 bytes"},
		{ca: ca, token: write("\xff\xfea\x00")},
		{ca: ca, token: write("\xff\xfea\x00b"), want: "exactly one bearer token"},
	} {
		t.Setenv("ADMIT_ADDR", addr)
		t.Setenv("ADMIT_CA_CERT", tt.ca)
		t.Setenv("ADMIT_CERT", tt.cert)
		t.Setenv("ADMIT_CERT_KEY", tt.key)
		t.Setenv("ADMIT_TOKEN_FILE", tt.token)
		c, err := client.DialEnv()
		if err == nil {
			c.Close()
		}
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
