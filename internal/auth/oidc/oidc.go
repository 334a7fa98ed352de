// Package oidc verifies the JWTs of one OpenID Connect issuer, and reads a user and tenants from them.
//
// go-oidc checks signatures and claims. Its key cache is not used: that fetches the keys for every bad token, never drops a
// withdrawn key by itself, and does not tell an outage from a forgery. Here one goroutine, [Verifier.Run], does all fetching.
package oidc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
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

// Config says which tokens are valid, and which claims to read. TenantClaim may be empty.
type Config struct {
	Issuer, Audience       string
	TenantClaim, UserClaim string
}

// Verifier checks tokens. It is safe for concurrent use, and needs Run.
type Verifier struct {
	cfg    Config
	checks gooidc.Config
	log    *slog.Logger
	timing timing

	keys atomic.Pointer[keySet]
	// wanted asks Run for a fetch, and waiting has a place for each token that waits for one.
	wanted, waiting chan struct{}
}

// New returns a verifier without contacting the issuer.
func New(cfg Config, log *slog.Logger) *Verifier {
	v := &Verifier{
		cfg: cfg, checks: gooidc.Config{ClientID: cfg.Audience}, log: log.With("issuer", cfg.Issuer), timing: defaultTiming,
		wanted: make(chan struct{}, 1), waiting: make(chan struct{}, maxWaiting),
	}
	for _, alg := range algorithms {
		v.checks.SupportedSigningAlgs = append(v.checks.SupportedSigningAlgs, string(alg))
	}
	v.keys.Store(&keySet{replaced: make(chan struct{})})
	return v
}

// IsJWT reports whether a credential has the form of a signed JWT.
func IsJWT(credential string) bool {
	return strings.HasPrefix(credential, "ey") && strings.Count(credential, ".") == 2
}

// Verify returns whom a token names. An error is ErrUnavailable, a *ClaimError, or else says why the token is invalid.
func (v *Verifier) Verify(ctx context.Context, token string) (Identity, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return Identity{}, errors.New("the token is not a JWT that is signed with RSA, ECDSA or EdDSA")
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
