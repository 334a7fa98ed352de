package oidc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/admitd/admit/internal/input"
)

// maxDocumentBytes bounds the issuer's discovery document, and its list of keys.
const maxDocumentBytes = 1 << 20

// CheckIssuer returns an error unless issuer is a URL from which keys can be fetched safely: HTTPS, or HTTP on
// loopback. The error does not quote a URL that may contain a secret.
func CheckIssuer(issuer string) error {
	switch u, err := url.Parse(issuer); {
	case err != nil || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("must be a URL without a user name, query or fragment, as in the tokens' claim iss")
	case u.Hostname() == "" || (u.Scheme != "https" && !isLoopbackHTTP(u)):
		return fmt.Errorf("is %.200q, must begin with https://, or with http:// and a loopback address", issuer)
	}
	return nil
}

// CheckKeysURL is like CheckIssuer for the URL of a key set, which may have a query.
func CheckKeysURL(keysURL string) error {
	u, err := url.Parse(keysURL)
	if err != nil || u.User != nil || u.Hostname() == "" || (u.Scheme != "https" && !isLoopbackHTTP(u)) {
		return errors.New("must begin with https://, or with http:// and a loopback address, and have no user name")
	}
	return nil
}

func isLoopbackHTTP(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost")
}

// transport keeps no connection, since fetches are usually minutes apart.
var transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}

// guardedTransport requires HTTPS for every request, including jwks_uri and redirects, and limits the size of each
// response. allowLoopback also permits HTTP on loopback, and is set if the configured URL is such an address.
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

// keySource is the location of an issuer's keys: file or url if one is set, and otherwise the jwks_uri from OIDC
// discovery.
type keySource struct{ issuer, url, file string }

func (c *Config) keySource() keySource { return keySource{c.Issuer, c.JWKSURL, c.JWKSFile} }

// fetchKeys loads an issuer's keys. It repeats OIDC discovery each time, so that it follows a jwks_uri that has moved.
func fetchKeys(ctx context.Context, source keySource) ([]jose.JSONWebKey, error) {
	if source.file != "" {
		return readKeys(source.file)
	}
	u, err := url.Parse(cmp.Or(source.url, source.issuer))
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: guardedTransport{allowLoopback: isLoopbackHTTP(u)}}
	if source.url != "" {
		keys, err := getKeys(ctx, client, source.url)
		if err != nil {
			return nil, fmt.Errorf("jwks_url: %w", err)
		}
		return keys, nil
	}
	provider, err := gooidc.NewProvider(gooidc.ClientContext(ctx, client), source.issuer)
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

func getKeys(ctx context.Context, client *http.Client, keysURL string) ([]jose.JSONWebKey, error) {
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
	return decodeKeys(json.NewDecoder(resp.Body))
}

func readKeys(file string) ([]jose.JSONWebKey, error) {
	text, err := input.ReadFile(file, maxDocumentBytes)
	if err != nil {
		return nil, fmt.Errorf("jwks_file: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	keys, err := decodeKeys(decoder)
	if err != nil {
		return nil, fmt.Errorf("jwks_file %s: %w; save the document at the issuer's jwks_uri unchanged", file, err)
	}
	_, err = decoder.Token()
	if !errors.Is(err, io.EOF) { // otherwise the keys of a second, appended set would be silently ignored
		return nil, fmt.Errorf("jwks_file %s: text follows the key set; put all keys in one list", file)
	}
	return keys, nil
}

func decodeKeys(from *json.Decoder) (keys []jose.JSONWebKey, _ error) {
	type jwks struct{ Keys []json.RawMessage }
	var listed jwks
	err := from.Decode(&listed)
	if err != nil {
		return nil, fmt.Errorf(`expected JSON such as {"keys": [...]}: %w`, err)
	}
	for _, raw := range listed.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc" { // RFC 7517 says to skip unknown key types
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("it lists no public RSA, ECDSA or EdDSA key for signatures")
	}
	return keys, nil
}
