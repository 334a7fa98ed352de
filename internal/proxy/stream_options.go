package proxy

import (
	"bytes"
	"net/http"
	"sync"
	"time"
)

const (
	// strictFor is how long a model goes without stream_options after it has rejected them.
	strictFor = 10 * time.Minute
	// maxStrictModels is how many such models a route remembers.
	maxStrictModels = 256
)

// streamOptions learns which of a target's models reject the field that makes a stream report its usage.
type streamOptions struct {
	mu       sync.Mutex
	accepted bool
	rejected map[string]time.Time
}

func (s *streamOptions) usable(model string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.rejected[model]) > strictFor
}

// mayExplain records the response to a call with the field, and reports whether the field may be why it failed.
// Not every server names it.
func (s *streamOptions) mayExplain(status int, body []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted = s.accepted || status == http.StatusOK
	return (status == http.StatusBadRequest || status == http.StatusUnprocessableEntity) &&
		(!s.accepted || bytes.Contains(body, []byte("stream_options")) || bytes.Contains(body, []byte("include_usage")))
}

// reject is for a call that has succeeded only without the field.
func (s *streamOptions) reject(model string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rejected == nil || len(s.rejected) == maxStrictModels {
		s.rejected = map[string]time.Time{}
	}
	s.rejected[model] = time.Now()
}
