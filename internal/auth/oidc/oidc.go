// Package oidc verifies the JWTs of OpenID Connect issuers, and reads a user and tenants from them.
//
// go-oidc checks signatures and claims. Its key cache is not used: that fetches the keys for every bad token, never drops a
// withdrawn key by itself, and does not tell an outage from a forgery. Here one goroutine for each issuer does all fetching.
package oidc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// maxWaiting bounds the tokens that wait for a fetch of the keys. Those with a known key never wait.
const maxWaiting = 256

// algorithms has no HMAC, whose secret would be the public key.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// ErrUnavailable means that a token may be valid, but its key cannot be fetched now.
var ErrUnavailable = errors.New("the OIDC issuer's keys are unavailable")

var errNotSigned = errors.New("the token is not a JWT that is signed with RSA, ECDSA or EdDSA")

// Config says which of an issuer's tokens are accepted, and which claims to read.
type Config struct {
	// Name keeps this issuer's users apart from those of others. One issuer may have none.
	Name             string
	Issuer, Audience string
	// JWKSURL or JWKSFile, if set, replaces discovery.
	JWKSURL, JWKSFile string

	// Require has, for each claim, the values of which a token needs one.
	Require map[string][]string
	// AllowAnyToken is the operator's statement that the issuer needs neither Require nor Tenants.
	AllowAnyToken bool

	// FallbackUserClaim, if set, names the user of a token without UserClaim.
	UserClaim, FallbackUserClaim string
	// TenantClaim may be empty. Without Tenants, each of its values is a tenant.
	TenantClaim string
	// Tenants gives a token one tenant, that of the first rule that matches.
	Tenants []TenantRule
}

// TenantRule maps a value of the tenant claim to a tenant.
type TenantRule struct{ Value, Tenant string }

// Verifier checks the tokens of one issuer. It is safe for concurrent use.
type Verifier struct {
	cfg    Config
	checks gooidc.Config
	*keyCache
}

func newVerifier(cfg Config, keys *keyCache) *Verifier {
	v := &Verifier{cfg: cfg, checks: gooidc.Config{ClientID: cfg.Audience}, keyCache: keys}
	for _, alg := range algorithms {
		v.checks.SupportedSigningAlgs = append(v.checks.SupportedSigningAlgs, string(alg))
	}
	return v
}

// Name returns the issuer's configured name.
func (v *Verifier) Name() string { return v.cfg.Name }

// IsJWT reports whether a credential has the form of a signed JWT.
func IsJWT(credential string) bool {
	return strings.HasPrefix(credential, "ey") && strings.Count(credential, ".") == 2
}

// Verify returns whom a token names. An error is ErrUnavailable, a *ClaimError, or else says why the token is invalid.
func (v *Verifier) Verify(ctx context.Context, token string) (Identity, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return Identity{}, errNotSigned
	}
	keyID := signed.Signatures[0].Header.KeyID
	keys := v.keys.Load().named(keyID)
	if len(keys) == 0 {
		if err := v.checkUnsigned(ctx, token); err != nil {
			return Identity{}, err
		}
		if keys, err = v.awaitKey(ctx, keyID); err != nil {
			return Identity{}, err
		}
	}
	verified, err := gooidc.NewVerifier(v.cfg.Issuer, &gooidc.StaticKeySet{PublicKeys: keys}, &v.checks).Verify(ctx, token)
	if err != nil {
		return Identity{}, invalid(err)
	}
	var all claims
	if err := verified.Claims(&all); err != nil {
		return Identity{}, invalid(err)
	}
	return all.identity(&v.cfg)
}

// checkUnsigned refuses a token that no key could make valid, so that it causes no fetch and does not look like an outage.
func (v *Verifier) checkUnsigned(ctx context.Context, token string) error {
	checks := v.checks
	checks.InsecureSkipSignatureCheck = true
	if _, err := gooidc.NewVerifier(v.cfg.Issuer, nil, &checks).Verify(ctx, token); err != nil {
		return invalid(err)
	}
	return nil
}

func invalid(err error) error {
	if expired, ok := errors.AsType[*gooidc.TokenExpiredError](err); ok {
		if expired.Expiry.IsZero() {
			return errors.New("the token has no claim exp; use one that expires")
		}
		return fmt.Errorf("the token expired at %s; get a new one", expired.Expiry.UTC().Format(time.RFC3339))
	}
	return fmt.Errorf("the token is invalid: %.300s", strings.TrimPrefix(err.Error(), "oidc: "))
}
