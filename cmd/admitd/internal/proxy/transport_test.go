package proxy

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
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

// resetting is an HTTP/2 server that reads whole requests, and ends the first ones with a frame of its choice.
func resetting(t *testing.T, times int64, end func(f *http2.Framer, stream uint32)) (_ *httptest.Server, received *atomic.Int64) {
	s, received := httptest.NewUnstartedServer(nil), new(atomic.Int64)
	s.TLS = &tls.Config{NextProtos: []string{"h2"}}
	s.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
		io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		f := http2.NewFramer(conn, conn)
		f.WriteSettings()
		for {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			switch h := frame.Header(); {
			case h.Type > http2.FrameHeaders || !h.Flags.Has(http2.FlagDataEndStream):
			case received.Add(1) <= times:
				end(f, h.StreamID)
			default:
				f.WriteHeaders(http2.HeadersFrameParam{StreamID: h.StreamID, BlockFragment: []byte{0x88}, EndStream: true, EndHeaders: true}) // 200
			}
		}
	}}
	s.StartTLS()
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s, received
}

func TestHTTP2RepeatsOnlyWhatWasNotProcessed(t *testing.T) {
	t.Parallel()
	reset := func(code http2.ErrCode) func(*http2.Framer, uint32) {
		return func(f *http2.Framer, stream uint32) { f.WriteRSTStream(stream, code) }
	}
	goAway := func(f *http2.Framer, _ uint32) { f.WriteGoAway(0, http2.ErrCodeNo, nil) }
	for name, c := range map[string]struct {
		times    int64
		end      func(*http2.Framer, uint32)
		received int64
		want     outcome
	}{
		"PROTOCOL_ERROR":        {99, reset(http2.ErrCodeProtocol), 1, disconnected},
		"INTERNAL_ERROR":        {99, reset(http2.ErrCodeInternal), 1, disconnected},
		"REFUSED_STREAM":        {1, reset(http2.ErrCodeRefusedStream), 2, served},
		"GOAWAY":                {1, goAway, 2, served},
		"always REFUSED_STREAM": {99, reset(http2.ErrCodeRefusedStream), maxTries, unreachable},
		"always GOAWAY":         {99, goAway, maxTries, unreachable},
	} {
		for _, body := range []string{"", "{}"} {
			t.Run(name+body, func(t *testing.T) {
				t.Parallel()
				s, received := resetting(t, c.times, c.end)
				req := httptest.NewRequest(http.MethodPost, s.URL, nil)
				to, d, got := newTransport(req.URL, time.Minute), new(delivery), served
				to.TLSClientConfig.RootCAs = s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
				resp, err := d.send(t.Context(), to, req, []byte(body))
				if err != nil {
					got = outcomeOfError(err, d.written.Load(), false)
				} else {
					resp.Body.Close()
				}
				if got != c.want || received.Load() != c.received {
					t.Errorf("got %v (%v) after %d requests", got, err, received.Load())
				}
			})
		}
	}
}
