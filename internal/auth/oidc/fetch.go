package oidc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// maxDocumentBytes bounds the issuer's discovery document, and its list of keys.
const maxDocumentBytes = 1 << 20

// CheckIssuer returns an error unless keys can be fetched safely from an issuer. It quotes no URL that may hold a secret.
func CheckIssuer(issuer string) error {
	switch u, err := url.Parse(issuer); {
	case err != nil || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("must be a URL without a user name, query or fragment, as in the tokens' claim iss")
	case u.Hostname() == "" || u.Scheme != "https" && !isLoopbackHTTP(u):
		return fmt.Errorf("is %.200q, must begin with https://, or with http:// and a loopback address", issuer)
	}
	return nil
}

func isLoopbackHTTP(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost")
}

// transport keeps no connection, since fetches are minutes apart.
var transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}

// guardedTransport holds jwks_uri and redirects to the issuer's own rule, and bounds each response.
type guardedTransport struct{ allowLoopback bool }

func (t guardedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Scheme != "https" && !(t.allowLoopback && isLoopbackHTTP(req.URL)) {
		return nil, errors.New("the URL must begin with https://")
	}
	resp, err := transport.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxDocumentBytes)
	}
	return resp, err
}

// fetchKeys repeats the discovery each time, so that it follows a jwks_uri that has moved.
func fetchKeys(ctx context.Context, issuer string) ([]jose.JSONWebKey, error) {
	u, err := url.Parse(issuer)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: guardedTransport{allowLoopback: isLoopbackHTTP(u)}}
	provider, err := gooidc.NewProvider(gooidc.ClientContext(ctx, client), issuer)
	if err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	var discovered struct {
		KeysURL string `json:"jwks_uri"`
	}
	if err := provider.Claims(&discovered); err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	keys, err := getKeys(ctx, client, discovered.KeysURL)
	if err != nil {
		return nil, fmt.Errorf("jwks_uri %.200q: %w", discovered.KeysURL, err)
	}
	return keys, nil
}

func getKeys(ctx context.Context, client *http.Client, keysURL string) (keys []jose.JSONWebKey, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, keysURL, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Cache-Control", "no-cache")
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	var listed struct{ Keys []json.RawMessage }
	if err := json.NewDecoder(resp.Body).Decode(&listed); err != nil {
		return nil, err
	}
	for _, raw := range listed.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc" { // RFC 7517 says to skip unknown kinds
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("it lists no RSA, ECDSA or EdDSA key for signatures")
	}
	return keys, nil
}
