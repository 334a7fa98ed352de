package oidc

import (
	"context"
	"crypto"
	"fmt"
	"time"

	"github.com/go-jose/go-jose/v4"
)

type timing struct {
	// pause is the least time between fetches, whatever callers send.
	pause time.Duration
	// maxAge is how soon a withdrawn key stops working.
	maxAge time.Duration
	// timeout bounds one fetch.
	timeout time.Duration
}

var defaultTiming = timing{pause: 5 * time.Second, maxAge: 5 * time.Minute, timeout: 5 * time.Second}

// keySet is the state after one fetch. It is immutable.
type keySet struct {
	// keys are those of the last fetch that succeeded.
	keys   []jose.JSONWebKey
	began  time.Time
	failed bool
	// replaced is closed when there is a later keySet.
	replaced chan struct{}
}

// named returns the keys with an ID, or all for a token that names none.
func (s *keySet) named(id string) (keys []crypto.PublicKey) {
	for _, k := range s.keys {
		if id == "" || k.KeyID == id {
			keys = append(keys, k.Key)
		}
	}
	return keys
}

// Run keeps the issuer's keys current until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	defer func() { v.publish(&keySet{keys: v.keys.Load().keys, failed: true}) }() // so that no token waits for it
	for ctx.Err() == nil {
		fetched := v.refresh(ctx)
		sleep(ctx, v.timing.pause, nil)
		if fetched {
			sleep(ctx, v.timing.maxAge-v.timing.pause, v.wanted)
		}
	}
}

func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-wake:
	}
}

// refresh fetches the keys, and logs the start and the end of an outage.
func (v *Verifier) refresh(ctx context.Context) (fetched bool) {
	last, began := v.keys.Load(), time.Now()
	timed, cancel := context.WithTimeout(ctx, v.timing.timeout)
	defer cancel()
	keys, err := fetchKeys(timed, v.cfg.Issuer)
	if err != nil {
		keys = last.keys
	}
	switch {
	case err != nil && !last.failed && ctx.Err() == nil:
		v.log.Warn("fetching the OIDC issuer's keys failed; tokens of any other than the known keys get a 503",
			"known_keys", len(keys), "error", fmt.Sprintf("%.500s", err)) // it can quote a whole error page
	case err == nil && (last.failed || last.keys == nil):
		v.log.Info("fetched the OIDC issuer's keys", "keys", len(keys))
	}
	v.publish(&keySet{keys: keys, began: began, failed: err != nil})
	return err == nil
}

func (v *Verifier) publish(next *keySet) {
	next.replaced = make(chan struct{})
	close(v.keys.Swap(next).replaced)
}

// AwaitKeys waits for the first fetch, and returns ErrUnavailable if no key is known.
func (v *Verifier) AwaitKeys(ctx context.Context) error {
	_, err := v.awaitKey(ctx, "")
	if err != nil {
		return ErrUnavailable
	}
	return nil
}

// awaitKey calls a key unknown only after a fetch that began later than the call. Otherwise a stream of made-up IDs,
// which keeps Run pausing, would get a rotated key's tokens refused.
func (v *Verifier) awaitKey(ctx context.Context, id string) ([]crypto.PublicKey, error) {
	select {
	case v.waiting <- struct{}{}:
		defer func() { <-v.waiting }()
	default:
		return nil, ErrUnavailable
	}
	for arrived := time.Now(); ; {
		s := v.keys.Load()
		switch keys := s.named(id); {
		case len(keys) > 0:
			return keys, nil
		case s.failed:
			return nil, ErrUnavailable
		case s.began.After(arrived):
			return nil, fmt.Errorf("the token is signed with the key %.64q, which the issuer does not list; get a new one", id)
		}
		select {
		case v.wanted <- struct{}{}:
		default:
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return nil, ErrUnavailable
		}
	}
}
