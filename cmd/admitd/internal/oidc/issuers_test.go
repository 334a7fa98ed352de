package oidc

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/admitd/admit/cmd/admitd/internal/oidc/oidctest"
)

func keySetOf(key jose.JSONWebKey) string {
	text, _ := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key}})
	return string(text)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	err := os.WriteFile(file, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
}

func TestAKeyFileIsReloadedAndKeepsItsLastGoodKeys(t *testing.T) {
	issuer, file := oidctest.New(t), filepath.Join(t.TempDir(), "keys.json")
	write(t, file, "\ufeff"+keySetOf(first.Public())+"\r\n")
	v := start(t, issuer, timing{pause: quick.pause, maxAge: quick.pause, timeout: time.Minute}, Config{JWKSFile: file})
	want(t, v, issuer.Token(first, nil), valid)
	write(t, file, "{")
	want(t, v, issuer.Token(second, nil), unavailable)
	want(t, v, issuer.Token(first, nil), valid)
	write(t, file, keySetOf(second.Public()))
	eventually(t, "the old key is refused", func() bool { return strings.Contains(result(t, v, issuer.Token(first, nil)), "does not list") })
	want(t, v, issuer.Token(second, nil), valid)
	if n := issuer.Requests.Load(); n != 0 {
		t.Errorf("the issuer got %d requests, want none", n)
	}
}

func TestInvalidKeyFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys.json")
	for _, c := range [][2]string{
		{"", "expected JSON"},
		{"-----BEGIN PUBLIC KEY-----", "expected JSON"},
		{keySetOf(first), "no public"},
		{keySetOf(first.Public()) + keySetOf(second.Public()), "text follows"},
	} {
		write(t, file, c[0])
		err := new(Issuers).CheckFiles([]Config{{JWKSFile: file}})
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("got %v, want %q", err, c[1])
		}
	}
}

func TestAKeysURLReplacesDiscovery(t *testing.T) {
	issuer, mirror := oidctest.New(t), oidctest.New(t, first)
	want(t, start(t, issuer, quick, Config{JWKSURL: mirror.URL + "/keys?app=1"}), issuer.Token(first, nil), valid)
}

func TestIssuersAreSelectedAndAwaitedSeparately(t *testing.T) {
	down, file := oidctest.New(t), filepath.Join(t.TempDir(), "keys.json")
	down.Fail(oidctest.Down)
	write(t, file, keySetOf(first.Public()))
	var all Issuers
	t.Cleanup(all.Wait)
	all.Set(t.Context(), []Config{
		{Issuer: down.URL},
		{Issuer: "https://accounts.google.com", JWKSFile: file, Audience: oidctest.Audience, UserClaim: "sub"},
	}, slog.New(slog.DiscardHandler))
	err := all.AwaitKeys(t.Context())
	if err == nil || err.Error() != down.URL+": "+ErrUnavailable.Error() {
		t.Errorf("got %v, want only the issuer that is down", err)
	}
	token := down.Token(first, oidctest.Claims{"iss": "accounts.google.com"})
	v, err := all.VerifierFor(token)
	if err != nil {
		t.Fatal(err)
	}
	want(t, v, token, valid)
}
