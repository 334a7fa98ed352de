package saturation

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/internal/dev/bubble"
)

func TestAFullPortClosesItsLongestIdleConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, err := Watch(slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		l := m.Listener(busyPort{}, HTTPConnections, 3)
		time.AfterFunc(time.Minute, func() { l.Close() })
		busy, _ := l.Accept()
		leaked, _ := l.Accept()
		recent, _ := l.Accept()
		TrackIdle(busy, http.StateIdle)
		TrackIdle(tls.Server(leaked, nil), http.StateIdle)
		TrackIdle(recent, http.StateIdle)
		TrackIdle(busy, http.StateActive)
		began := time.Now()
		if _, err := l.Accept(); err != nil || time.Since(began) != minIdle {
			t.Fatalf("the next connection waited %v: %v", time.Since(began), err)
		}
		// Only a closed pipe refuses a deadline.
		if err := leaked.SetDeadline(began); err != io.ErrClosedPipe || busy.SetDeadline(began) != nil || recent.SetDeadline(began) != nil {
			t.Error("another connection was closed than the longest idle one")
		}
	})
}
