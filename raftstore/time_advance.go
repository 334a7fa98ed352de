package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/admitd/admit/admission"
)

// A test moves a node's time forward with Advance, which looks to the engine like an outage of that length. The node
// ends its term, adds the duration to its wall time, and opens a new term with the duration as its gap. So buckets
// refill, jobs come due and live permits are extended, all by the rules for a failover, and the log holds nothing new.
//
// Store.clk does not move, because it also measures the deadlines of calls, which come from the machine's clock.

const (
	// advancedFile holds the sum of all advances, so that a restart does not move time back. Only Advance creates it.
	advancedFile = "test-time"
	// maxAdvanced keeps wall time far from the year 2262, when it overflows.
	maxAdvanced = 100 * 365 * 24 * time.Hour
)

// Errors of Advance.
var (
	ErrNotTestMode    = errors.New("this node's time cannot be advanced; start a single node with --test-mode")
	ErrInvalidAdvance = errors.New("invalid duration")
)

// advanceRequest asks Store.lead for an advance. done has room for the result.
type advanceRequest struct {
	by   time.Duration
	done chan error
}

// Advance moves the node's time forward by d, and returns once the jobs that became due can be claimed. Live permits keep
// the time that they had left. Waiting calls fail with ErrNoQuorum, as in a failover, and can be sent again at once.
//
// It needs Config.TestMode and single-node mode. If ctx ends first, time may still advance.
func (s *Store) Advance(ctx context.Context, d time.Duration) error {
	if !s.testMode() {
		return ErrNotTestMode
	}
	req := advanceRequest{by: d, done: make(chan error, 1)}
	select {
	case s.advances <- req:
	case <-s.closing:
		return ErrShuttingDown
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-req.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Store) testMode() bool { return s.cfg.TestMode && s.cfg.Cluster == nil }

// advance replaces the term that end ends with one that begins d later. It returns the function that ends the term that
// is then open, also with an error. Only Store.lead calls it.
func (s *Store) advance(d time.Duration, end func()) (newEnd func(), err error) {
	before := time.Duration(s.advanced.Load())
	if d < 0 || d > maxAdvanced-before {
		return end, fmt.Errorf("%w %s: use 0 or more, and at most 100 years for all advances together", ErrInvalidAdvance, d)
	}
	if s.term.Load() == nil {
		return end, s.unavailable()
	}
	err = s.saveAdvanced(before + d)
	if err != nil {
		return end, err
	}
	end()
	s.advanced.Store(int64(before + d))
	s.log.Info("advancing time for a test", "by", d)
	end = s.begin()
	if s.term.Load() == nil {
		return end, s.unavailable()
	}
	return end, nil
}

// saveAdvanced does not flush the file, because a test's node has to survive only a kill.
func (s *Store) saveAdvanced(total time.Duration) error {
	file := filepath.Join(s.cfg.Dir, advancedFile)
	err := os.WriteFile(file+".tmp", []byte(total.String()), 0o600)
	if err != nil {
		return err
	}
	return os.Rename(file+".tmp", file)
}

func (s *Store) loadAdvanced() error {
	if !s.testMode() {
		return nil
	}
	file := filepath.Join(s.cfg.Dir, advancedFile)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	total, err := time.ParseDuration(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w; delete the test's data directory", file, err)
	}
	s.advanced.Store(int64(total))
	return nil
}

// advanceIssuedAt converts an Acquire's IssuedAt from the caller's clock, which Advance does not move, to the node's.
// Every request that has one would otherwise be stale after an advance of 10 minutes.
func (s *Store) advanceIssuedAt(r Request) {
	if a, ok := r.Op.(*admission.Acquire); ok && a.IssuedAt != 0 && s.testMode() {
		a.IssuedAt = a.IssuedAt.Add(time.Duration(s.advanced.Load()))
	}
}
