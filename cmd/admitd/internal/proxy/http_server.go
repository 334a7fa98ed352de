package proxy

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/admitd/admit/internal/saturation"
)

// httpServer is an http.Server that can stop without failing a request.
//
// Shutdown cannot do that: it closes idle connections while a request may be on its way, and drops a request that it has
// just read. A caller cannot tell whether such a POST was processed. So this server sends "Connection: close" with each
// connection's next response (GOAWAY in HTTP/2), and waits for the connections to end.
type httpServer struct {
	http.Server
	listener net.Listener
	// closeAfterResponse makes each new request the last of its connection.
	closeAfterResponse atomic.Bool
	conns              sync.WaitGroup
	// drained is closed once the listener and all connections are closed.
	drained chan struct{}
}

func newHTTPServer(l net.Listener, h http.Handler, log *slog.Logger) *httpServer {
	s := &httpServer{listener: l, drained: make(chan struct{})}
	s.Server = http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if s.closeAfterResponse.Load() {
				w.Header().Set("Connection", "close")
			}
			h.ServeHTTP(w, req)
		}),
		ConnState: s.countConn, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: headerTimeout, ReadTimeout: callerTimeout, IdleTimeout: callerIdleTimeout, MaxHeaderBytes: maxHeaderBytes,
	}
	return s
}

func (s *httpServer) countConn(c net.Conn, state http.ConnState) {
	saturation.TrackIdle(c, state)
	switch state {
	case http.StateNew:
		s.conns.Add(1)
	case http.StateClosed, http.StateHijacked:
		s.conns.Done()
	default:
	}
}

// accept serves new connections until the listener is closed.
func (s *httpServer) accept() (err error) {
	if s.TLSConfig == nil {
		err = s.Serve(s.listener)
	} else {
		err = s.ServeTLS(s.listener, "", "")
	}
	go func() {
		s.conns.Wait()
		close(s.drained)
	}()
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// drainConnections closes the servers' listeners, and waits until their open connections have closed or ctx ends.
func drainConnections(ctx context.Context, servers ...*httpServer) {
	for _, s := range servers {
		s.closeAfterResponse.Store(true)
		_ = s.listener.Close() // a failed Serve has closed it already
	}
	for _, s := range servers {
		select {
		case <-s.drained:
		case <-ctx.Done():
		}
	}
}
