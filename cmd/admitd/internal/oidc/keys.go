package oidc

import (
	"context"
	"crypto"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

type timing struct {
	// pause is the minimum time between fetches, however many unknown key IDs callers send.
	pause time.Duration
	// maxAge is the time between routine fetches, and so how long a withdrawn key keeps working while the issuer
	// is reachable.
	maxAge time.Duration
	// timeout bounds one fetch.
	timeout time.Duration
}

var defaultTiming = timing{pause: 5 * time.Second, maxAge: 5 * time.Minute, timeout: 5 * time.Second}

// keySet is the state of a keyCache between two fetches. It is immutable.
type keySet struct {
	// keys are the keys from the last successful fetch.
	keys   []jose.JSONWebKey
	began  time.Time
	failed bool
	// replaced is closed when a newer keySet is published.
	replaced chan struct{}
}

// named returns the keys with this key ID, or all keys if id is empty.
func (s *keySet) named(id string) (keys []crypto.PublicKey) {
	for _, k := range s.keys {
		if id == "" || k.KeyID == id {
			keys = append(keys, k.Key)
		}
	}
	return keys
}

// keyCache caches one issuer's keys. It fetches them only while its run method is running.
type keyCache struct {
	source keySource
	log    *slog.Logger
	timing timing

	keys atomic.Pointer[keySet]
	// wanted asks run to fetch the keys early. waiting is a semaphore that limits how many JWTs wait for a fetch.
	wanted, waiting chan struct{}
}

func newKeyCache(source keySource, log *slog.Logger) *keyCache {
	c := &keyCache{
		source: source, log: log.With("issuer", source.issuer), timing: defaultTiming,
		wanted: make(chan struct{}, 1), waiting: make(chan struct{}, maxWaiting),
	}
	if source.file != "" { // reading a file puts no load on the issuer, so do it often
		c.timing.maxAge = c.timing.pause
	}
	c.keys.Store(&keySet{replaced: make(chan struct{})})
	return c
}

// run keeps the issuer's keys current until ctx ends.
func (c *keyCache) run(ctx context.Context) {
	defer func() { c.publish(&keySet{keys: c.keys.Load().keys, failed: true}) }() // wake the JWTs that are waiting for a fetch
	for ctx.Err() == nil {
		fetched := c.refresh(ctx)
		sleep(ctx, c.timing.pause, nil)
		if fetched {
			sleep(ctx, c.timing.maxAge-c.timing.pause, c.wanted)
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
func (c *keyCache) refresh(ctx context.Context) (fetched bool) {
	last, began := c.keys.Load(), time.Now()
	timed, cancel := context.WithTimeout(ctx, c.timing.timeout)
	defer cancel()
	keys, err := fetchKeys(timed, c.source)
	if err != nil {
		keys = last.keys
	}
	switch {
	case err != nil && !last.failed && ctx.Err() == nil:
		c.log.Warn("fetching the OIDC issuer's keys failed; tokens of any other than the known keys get a 503",
			"known_keys", len(keys), "error", fmt.Sprintf("%.500s", err)) // truncated, because it can quote a whole error page
	case err == nil && (last.failed || last.keys == nil):
		c.log.Info("fetched the OIDC issuer's keys", "keys", len(keys))
	}
	c.publish(&keySet{keys: keys, began: began, failed: err != nil})
	return err == nil
}

func (c *keyCache) publish(next *keySet) {
	next.replaced = make(chan struct{})
	close(c.keys.Swap(next).replaced)
}

// awaitKey returns the keys with this ID, waiting for a fetch if none is cached. It reports the ID as unknown only
// after a fetch that began after the call. An earlier fetch may predate a key rotation, however recent it is. If
// it counted, a stream of forged key IDs could keep the last fetch recent, and get JWTs with the new key rejected.
func (c *keyCache) awaitKey(ctx context.Context, id string) ([]crypto.PublicKey, error) {
	select {
	case c.waiting <- struct{}{}:
		defer func() { <-c.waiting }()
	default:
		return nil, ErrUnavailable
	}
	for arrived := time.Now(); ; {
		s := c.keys.Load()
		switch keys := s.named(id); {
		case len(keys) > 0:
			return keys, nil
		case s.failed:
			return nil, ErrUnavailable
		case s.began.After(arrived):
			return nil, fmt.Errorf("the token is signed with the key %.64q, which the issuer does not list; get a new one", id)
		}
		select {
		case c.wanted <- struct{}{}:
		default:
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return nil, ErrUnavailable
		}
	}
}
