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
	// maxStrictModels is how many such models each target remembers.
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

// mayExplain records the response to a call with the added stream_options, and reports whether that field may
// be why the call failed. Not every server names the field in its error.
func (s *streamOptions) mayExplain(status int, body []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted = s.accepted || status == http.StatusOK
	return (status == http.StatusBadRequest || status == http.StatusUnprocessableEntity) &&
		(!s.accepted || bytes.Contains(body, []byte("stream_options")) || bytes.Contains(body, []byte("include_usage")))
}

// reject records that a model rejects stream_options, after a call has succeeded only without them.
func (s *streamOptions) reject(model string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rejected == nil || len(s.rejected) == maxStrictModels {
		s.rejected = map[string]time.Time{}
	}
	s.rejected[model] = time.Now()
}
