// Package oidc verifies the JWTs of OpenID Connect issuers, and reads a user and tenants from them.
//
// go-oidc checks signatures and claims. This package has its own key cache, in which one goroutine for each issuer does
// all fetching. go-oidc's cache fetches the keys for every bad signature, never drops a withdrawn key by itself, and
// does not distinguish an outage from a forgery.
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

// maxWaiting limits the JWTs of one issuer that can wait for a fetch of its keys. A JWT with a known key never waits.
const maxWaiting = 256

// algorithms are the accepted signature algorithms. HMAC is excluded, because anyone could then sign a JWT with the
// public key as the secret.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// ErrUnavailable means that a JWT may be valid, but its key cannot be fetched now.
var ErrUnavailable = errors.New("the OIDC issuer's keys are unavailable")

var errNotSigned = errors.New("the token is not a JWT that is signed with RSA, ECDSA or EdDSA")

// Config specifies which of an issuer's JWTs are accepted, and which claims to read.
type Config struct {
	// Name distinguishes this issuer's users from those of other issuers. At most one issuer may have an empty name.
	Name             string
	Issuer, Audience string
	// JWKSURL or JWKSFile, if set, replaces discovery.
	JWKSURL, JWKSFile string

	// Require maps claim names to accepted values. A JWT must have at least one accepted value for every claim.
	Require map[string][]string
	// AllowAnyToken lets the configuration omit both Require and Tenants, so that any valid JWT for Audience is
	// accepted if it has the user and tenant claims.
	AllowAnyToken bool

	// UserClaim is the claim that names the user. FallbackUserClaim, if set, is used for a JWT that lacks it.
	UserClaim, FallbackUserClaim string
	// TenantClaim is the claim that determines the tenant, and may be empty. Without Tenants, each non-empty string
	// in the claim is a tenant.
	TenantClaim string
	// Tenants maps values of TenantClaim to tenants. A JWT gets only the tenant of the first rule that matches.
	Tenants []TenantRule
}

// TenantRule maps a value of the tenant claim to a tenant.
type TenantRule struct{ Value, Tenant string }

// Verifier verifies the JWTs of one issuer. It is safe for concurrent use.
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

// Verify verifies a JWT and returns its user and tenants. The error is ErrUnavailable, a *ClaimError, or else describes
// why the JWT is invalid.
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

// checkUnsigned verifies a JWT's issuer, audience and expiry, but not its signature. A JWT that no key could make valid
// then causes no fetch, and is not reported as an outage.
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
