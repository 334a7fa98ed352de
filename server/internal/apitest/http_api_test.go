package apitest

import (
	"net/http/httptest"
	"strings"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestHTTPRequestForms(t *testing.T) {
	h, store := startWithPolicy(t)
	api, health := h.server.HTTPAPI(nil, 1), admitv1.StatusService_QueueHealth_FullMethodName
	WantHTTP(t, Post(api, health, ""), 200, "email")
	WantHTTP(t, Post(api, health+"?x=1", " \n", "Content-Encoding", "UTF-8", "Accept-Encoding", "gzip"), 200, "email")
	WantHTTP(t, Post(api, health, "\x1f\x8b\x08", "Content-Encoding", "gzip"), 400, "Content-Encoding is gzip")
	WantHTTP(t, Post(api, "/json", "\x1f\x8b\x08", "Content-Encoding", "gzip"), 400, "Content-Encoding is gzip")
	WantHTTP(t, Post(api, health, strings.Repeat(" ", MaxReceiveBytes)), 200, "email")
	WantHTTP(t, Post(api, health, "", "Connect-Timeout-Ms", "soon"), 400, "timeout")
	WantHTTP(t, Post(api, health, "", "Connect-Timeout-Ms", "0"), 504, "deadline")
	WantHTTP(t, Post(api, AcquirePath, `{"pool": "email", "tenant": "acme", "lockKey": "a"}`), 200, "expires_in")
	WantHTTP(t, Post(api, ReleasePath, `{"token": "`+GoodToken+`", "outcome": "FAILED"}`), 400, "FAILED")
	WantHTTP(t, Post(api, ReleasePath, `{"token": "`+GoodToken+`", "outcome": 99}`), 400, "outcome")
	store.fail = raftstore.ErrOutcomeUnknown
	WantHTTP(t, Post(api, AcquirePath, AcquireJSON), 409, "OUTCOME_UNKNOWN")
}

func TestHTTPPollsAreLimitedAndEndWithStop(t *testing.T) {
	store := NewStore()
	store.Park = make(chan struct{})
	h := start(t, store)
	api := h.server.HTTPAPI(nil, 1)
	polled := make(chan *httptest.ResponseRecorder, 1)
	go func() { polled <- Post(api, nextDuePath, `{"pool": "p", "max_wait": "60s"}`) }()
	<-store.Park
	WantHTTP(t, Post(api, nextDuePath, `{"pool": "p"}`), 429, "OVERLOADED")
	h.WantReached(t, "waits")
	h.server.Stop(Soon(t))
	WantHTTP(t, <-polled, 503, "SHUTTING_DOWN")
	WantHTTP(t, Post(api, AcquirePath, AcquireJSON), 503, "SHUTTING_DOWN")
}
