package oidc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/go-jose/go-jose/v4"
)

// Issuers is the set of accepted issuers. It is safe for concurrent use, and its zero value is empty.
//
// Each issuer has its own keys, fetching goroutine and limit on JWTs that wait for a fetch. An issuer that is down
// therefore does not delay the JWTs of others, and no issuer can sign for another. Cached keys survive a change of
// an issuer's claim rules, so those can be reloaded during its outage without locking callers out.
type Issuers struct {
	mu sync.RWMutex
	// byISS holds the issuers by their iss claim. Set replaces the map and never modifies it.
	byISS   map[string]runningIssuer
	running sync.WaitGroup
}

type runningIssuer struct {
	*Verifier
	stop context.CancelFunc
}

func (s *Issuers) current() map[string]runningIssuer {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byISS
}

// CheckFiles returns an error for each unusable jwks_file in configs. It skips a file that its issuer already uses,
// because that issuer keeps its last good keys.
func (s *Issuers) CheckFiles(configs []Config) error {
	var wrong []error
	for i, cfg := range configs {
		old, found := s.current()[cfg.Issuer]
		if cfg.JWKSFile == "" || (found && old.source == cfg.keySource()) {
			continue
		}
		_, err := readKeys(cfg.JWKSFile)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("oidc_issuers[%d].%w", i, err))
		}
	}
	return errors.Join(wrong...)
}

// Set replaces the issuers, which must be distinct. It fetches the new ones' keys in the background until ctx ends.
func (s *Issuers) Set(ctx context.Context, configs []Config, log *slog.Logger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[string]runningIssuer{}
	for _, cfg := range configs {
		if old, found := s.byISS[cfg.Issuer]; found && old.source == cfg.keySource() {
			next[cfg.Issuer] = runningIssuer{newVerifier(cfg, old.keyCache), old.stop}
			continue
		}
		keys := newKeyCache(cfg.keySource(), log)
		fetching, stop := context.WithCancel(ctx)
		s.running.Go(func() { keys.run(fetching) })
		next[cfg.Issuer] = runningIssuer{newVerifier(cfg, keys), stop}
	}
	for iss, old := range s.byISS {
		if kept, found := next[iss]; !found || kept.keyCache != old.keyCache {
			old.stop()
		}
	}
	s.byISS = next
}

// Wait blocks until all fetching goroutines have exited. First cancel the contexts that were passed to Set.
func (s *Issuers) Wait() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.running.Wait()
}

// Empty reports whether there is no issuer.
func (s *Issuers) Empty() bool { return len(s.current()) == 0 }

// FileFailed reports whether the last read of some issuer's key file failed.
func (s *Issuers) FileFailed() bool {
	for _, issuer := range s.current() {
		if issuer.source.file != "" && issuer.keys.Load().failed {
			return true
		}
	}
	return false
}

// AwaitKeys waits for each issuer's first fetch, and returns an error that names the issuers that have no keys.
func (s *Issuers) AwaitKeys(ctx context.Context) error {
	var wrong []error
	for iss, issuer := range s.current() {
		_, err := issuer.awaitKey(ctx, "")
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", iss, ErrUnavailable))
		}
	}
	return errors.Join(wrong...)
}

// VerifierFor returns the Verifier of the issuer in a JWT's iss claim. It does not verify the JWT.
func (s *Issuers) VerifierFor(token string) (*Verifier, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, errNotSigned
	}
	var claimed struct{ Iss string }
	err = json.Unmarshal(signed.UnsafePayloadWithoutVerification(), &claimed)
	if err != nil {
		return nil, invalid(err)
	}
	all := s.current()
	issuer, found := all[claimed.Iss]
	if !found && claimed.Iss == "accounts.google.com" { // Google can omit the scheme, which go-oidc allows too
		issuer, found = all["https://"+claimed.Iss]
	}
	if !found {
		return nil, fmt.Errorf("the token is invalid: its claim iss is %.200q, which is not among the proxy's issuers", claimed.Iss)
	}
	return issuer.Verifier, nil
}
