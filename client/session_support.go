package client

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// sessionMode says which calls use a session.
type sessionMode uint8

const (
	concurrentCalls sessionMode = iota
	allCalls
	noCalls
)

const (
	// pingTimeout is how long a new stream may take to answer its ping. After that, the client assumes that a proxy
	// buffers streams, and so cannot carry a session.
	pingTimeout = 3 * time.Second
	// By default, calls are unary for afterBreak after a stream breaks or the node is unavailable, and for
	// afterRefusal after a stream fails in another way without any response. See sessionSupport.failed.
	afterBreak   = time.Second
	afterRefusal = 30 * time.Second
)

// sessionSupport is what a client knows of whether the server, and any proxy in front of it, supports
// sessions. sessions.mu guards it.
type sessionSupport struct {
	// assumed is set by WithSession: calls do not wait for a ping to be answered.
	assumed bool
	// confirmed is set from a stream's first response until a stream breaks.
	confirmed bool
	// retryAt is when a stream may be opened again.
	retryAt time.Time
}

func (s *sessionSupport) mayOpen(now time.Time) bool { return !now.Before(s.retryAt) }

// usable reports whether an open stream may carry calls.
func (s *sessionSupport) usable() bool { return s.assumed || s.confirmed }

// failed records that a stream ended with an error, and decides when to try again.
// responded is whether the stream had any response.
func (s *sessionSupport) failed(err error, responded bool, now time.Time) {
	s.confirmed = false
	switch code := status.Code(err); {
	case s.assumed && code != codes.Unimplemented:
	case responded || code == codes.Unavailable:
		s.retryAt = now.Add(afterBreak)
	default:
		s.retryAt = now.Add(afterRefusal)
	}
}
