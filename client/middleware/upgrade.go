package middleware

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"sync"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/internal/stopctx"
)

var errPanicked = errors.New("the handler panicked")

// mayUpgrade reports whether the request's handler may take over the connection.
func mayUpgrade(r *http.Request) bool {
	return r.ProtoMajor == 1 && (r.Header.Get("Upgrade") != "" || r.Method == http.MethodConnect)
}

// serveUpgrade is serve for a handler that may end its permit early, by calling release. A goroutine holds the permit,
// so that the handler and its panics stay on the server's.
func (l *limiter) serveUpgrade(request context.Context, c *charge, w client.Work, handler func(ctx context.Context, p *client.Permit, release func())) *rejection {
	signal, cancel := context.WithCancelCause(request)
	ctx := stopctx.New(signal)
	defer ctx.End(cancel)
	granted, outcome, served := make(chan *client.Permit), make(chan error, 1), make(chan *rejection)
	go func() {
		served <- l.serveRefundable(request, c, w, func(held context.Context, p *client.Permit) error {
			defer context.AfterFunc(held, func() { cancel(context.Cause(held)) })()
			granted <- p
			err := <-outcome
			if err == nil && !c.refunded() {
				doneUnlessSeen(ctx, p)
			}
			return err
		})
	}()
	select {
	case rejected := <-served:
		return rejected
	case p := <-granted:
		var once sync.Once
		end := func(err error) { once.Do(func() { outcome <- err }) }
		defer func() {
			end(errPanicked)
			<-served
		}()
		handler(ctx, p, func() { end(nil) })
		end(nil)
		return nil
	}
}

// upgradeWriter tells when the handler takes over the connection.
type upgradeWriter struct {
	http.ResponseWriter
	hijacked func()
}

func (w upgradeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err == nil {
		w.hijacked()
	}
	return conn, buffers, err
}

func (w upgradeWriter) Flush() { _ = w.FlushError() } // http.Flusher has no error

func (w upgradeWriter) FlushError() error {
	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w upgradeWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
