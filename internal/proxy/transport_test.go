package proxy

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// A request that cannot be sent must not count its target as down for everyone.
func TestOnlyAFailedConnectionBlamesTheTarget(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	for header, down := range map[string]bool{"valid": true, "in\nvalid": false} {
		req := httptest.NewRequest(http.MethodGet, closed.URL, nil)
		req.Header.Set("X-Note", header)
		d := new(delivery)
		_, err := d.send(t.Context(), newTransport(req.URL, time.Minute), req, nil)
		if written := d.written.Load(); err == nil || written || errors.Is(err, errNoConnection) != down {
			t.Errorf("%q: got %v, written %t", header, err, written)
		}
	}
}
