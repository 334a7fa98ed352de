package apitest

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server"
	"github.com/admitd/admit/server/internal/limiter"
)

func TestWhatIsRefusedOverHTTP(t *testing.T) {
	h, store := startWithPolicy(t)
	handler := h.server.HTTP(nil)
	for _, c := range []struct {
		name, method, body string
		want               int
		says               string
	}{
		{"what changes something", admitv1.AdmissionService_Acquire_FullMethodName, `{"pool": "email", "tenant": "acme"}`, 404, ""},
		{"a stream", admitv1.StatusService_WatchShedding_FullMethodName, `{"pool": "email"}`, 404, ""},
		{"no JSON", admitv1.StatusService_QueueHealth_FullMethodName, `{`, 400, "INVALID_FIELD"},
		{"an unknown field", admitv1.StatusService_QueueHealth_FullMethodName, `{"pol": "email"}`, 400, "INVALID_FIELD"},
		{"a long request", admitv1.StatusService_QueueHealth_FullMethodName, `{"pool": "` + strings.Repeat("x", MaxReceiveBytes) + `"}`, 400, "exceeds 4194304 bytes"},
		{"no such pool", admitv1.StatusService_TopShed_FullMethodName, `{"pool": "nowhere"}`, 404, "POOL_NOT_FOUND"},
	} {
		if w := Post(handler, c.method, c.body); w.Code != c.want || !strings.Contains(w.Body.String(), c.says) {
			t.Errorf("%s: got %d %s", c.name, w.Code, w.Body)
		}
	}
	// What a form of another site can send.
	r := httptest.NewRequest(http.MethodPost, admitv1.StatusService_QueueHealth_FullMethodName, strings.NewReader(`{}`))
	r.Header.Set("Content-Type", "text/plain")
	w := httptest.NewRecorder()
	if handler.ServeHTTP(w, r); w.Code != http.StatusUnsupportedMediaType {
		t.Errorf("got %d for a form", w.Code)
	}
	store.fail = raftstore.ErrNoQuorum
	if w := Post(handler, admitv1.StatusService_QueueHealth_FullMethodName, `{}`); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "NO_QUORUM") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
	if w := Post(handler, admitv1.StatusService_QueueHealth_FullMethodName, `{"stale": true}`); w.Code != http.StatusOK {
		t.Errorf("got %d %s for what the node has", w.Code, w.Body)
	}
}

// slowBody says nothing until it may end.
type slowBody struct{ asked, end chan struct{} }

func (b slowBody) Read([]byte) (int, error) {
	b.asked <- struct{}{}
	<-b.end
	return 0, io.EOF
}

// Who says slowly what he wants, and may be a stranger, keeps nobody else out.
func TestSlowRequestsTakeNoPlace(t *testing.T) {
	h, _ := startWithPolicy(t)
	handler := h.server.HTTP(nil)
	slow := slowBody{make(chan struct{}), make(chan struct{})}
	var all sync.WaitGroup
	for range limiter.MaxStreams {
		r := httptest.NewRequest(http.MethodPost, admitv1.StatusService_QueueHealth_FullMethodName, slow)
		r.Header.Set("Content-Type", "application/json")
		all.Go(func() { handler.ServeHTTP(httptest.NewRecorder(), r) })
		<-slow.asked
	}
	if w := Post(handler, admitv1.StatusService_QueueHealth_FullMethodName, `{}`); w.Code != http.StatusOK {
		t.Errorf("got %d %s beside slow requests", w.Code, w.Body)
	}
	close(slow.end)
	all.Wait()
}

// onlyToken knows one token.
type onlyToken string

func (o onlyToken) Identify(_ *tls.ConnectionState, token string) (server.Identity, bool) {
	return server.Identity{Name: "she"}, token == string(o)
}

// Where callers have to be known, the page's are asked like any other.
func TestHTTPShowsNothingToStrangers(t *testing.T) {
	h, _ := startWithPolicy(t)
	handler := h.server.HTTP(onlyToken("secret"))
	for header, want := range map[string]int{"": 401, "Bearer wrong": 401, "Bearer secret": 200, "secret": 401} {
		w := Post(handler, admitv1.StatusService_QueueHealth_FullMethodName, `{}`, "Authorization", header)
		if w.Code != want || (want != 200) == strings.Contains(w.Body.String(), "email") {
			t.Errorf("%q: got %d %s", header, w.Code, w.Body)
		}
	}
	w := Post(handler, admitv1.StatusService_QueueHealth_FullMethodName, `{}`, "Authorization", "Bearer secret", "Authorization", "Bearer secret")
	if w.Code != 401 {
		t.Errorf("two tokens: got %d", w.Code)
	}
}
