// Package oidctest is an OpenID Connect issuer for tests, which can rotate its keys and fail.
package oidctest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Audience is the default aud claim of the JWTs that Token signs.
const Audience = "admit"

// Issuer serves discovery and keys on loopback until its test ends.
type Issuer struct {
	URL string
	// Requests counts the HTTP requests that the issuer has received.
	Requests atomic.Int64

	t       testing.TB
	keys    atomic.Pointer[jose.JSONWebKeySet]
	failure atomic.Pointer[http.HandlerFunc]
}

// New starts an issuer that lists these keys.
func New(t testing.TB, keys ...jose.JSONWebKey) *Issuer {
	i := &Issuer{t: t}
	i.List(keys...)
	i.Fail(nil)
	server := httptest.NewServer(http.HandlerFunc(i.serve))
	t.Cleanup(server.Close)
	i.URL = server.URL
	return i
}

func (i *Issuer) serve(w http.ResponseWriter, req *http.Request) {
	i.Requests.Add(1)
	if fail := *i.failure.Load(); fail != nil {
		fail(w, req)
		return
	}
	var document any = i.keys.Load()
	if req.URL.Path == "/.well-known/openid-configuration" {
		document = map[string]string{"issuer": "http://" + req.Host, "jwks_uri": "http://" + req.Host + "/keys"}
	}
	_ = json.NewEncoder(w).Encode(document) // the client may have disconnected
}

// NewKey returns a private key.
func NewKey(id string) jose.JSONWebKey {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails
	return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: string(jose.ES256)}
}

// List replaces the issuer's published keys with the public parts of keys.
func (i *Issuer) List(keys ...jose.JSONWebKey) {
	var set jose.JSONWebKeySet
	for _, k := range keys {
		set.Keys = append(set.Keys, k.Public())
	}
	i.keys.Store(&set)
}

// Fail passes every request to the given handler instead of serving it. Fail(nil) restores normal service.
func (i *Issuer) Fail(with http.HandlerFunc) { i.failure.Store(&with) }

// Down is a handler for Fail that responds with 502 Bad Gateway.
func Down(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }

// Claims are the claims of a JWT, by name.
type Claims = map[string]any

// Token returns a JWT signed with key. By default it has a valid iss, aud and exp, and the sub
// "u1". claims override these, and a nil value removes a claim.
func (i *Issuer) Token(key jose.JSONWebKey, claims Claims) string {
	i.t.Helper()
	all := Claims{"iss": i.URL, "aud": Audience, "exp": time.Now().Add(time.Hour).Unix(), "sub": "u1"}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(all).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return token
}
