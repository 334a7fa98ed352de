package middleware

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"

	"github.com/felixge/httpsnoop"

	"github.com/admitd/admit/client"
)

var errPanicked = errors.New("the handler panicked")

// serveUntilReleased is like serveRefundable, but the handler can release its permit early by calling release, which
// returns once the release is done or has timed out. A separate goroutine holds the permit, so that the handler, and
// any panic, stays on the server's goroutine.
func (l *limiter) serveUntilReleased(request context.Context, c *charge, w client.Work, handler func(ctx context.Context, p *client.Permit, release func())) *rejection {
	ctx, cancel := context.WithCancelCause(request)
	defer cancel(nil)
	granted, outcome, served := make(chan *client.Permit), make(chan error, 1), make(chan *rejection)
	go func() {
		served <- l.serveRefundable(request, c, w, func(held context.Context, p *client.Permit) error {
			defer context.AfterFunc(held, func() { cancel(context.Cause(held)) })()
			granted <- p
			return <-outcome
		})
	}()
	select {
	case rejected := <-served:
		return rejected
	case p := <-granted:
		var once sync.Once
		end := func(err error) {
			once.Do(func() {
				outcome <- err
				<-served
			})
		}
		defer end(errPanicked)
		handler(ctx, p, func() { end(nil) })
		end(nil)
		return nil
	}
}

// response tracks what a handler writes, to detect when the response is complete. Most responses end when their handler
// returns, but one with a Content-Length or without a body is complete sooner.
type response struct {
	request *http.Request
	header  http.Header
	// started is called with the status code. ending is called before the last byte is sent, possibly several
	// times, or when the connection is hijacked for an upgrade.
	started func(status int)
	ending  func()

	hasStatus, hasLength bool
	unwritten            int64
}

// start records the response's status. It ignores informational statuses except 101, and any after the first
// that it records.
func (r *response) start(status int) {
	if r.hasStatus || (status < http.StatusOK && status != http.StatusSwitchingProtocols) {
		return
	}
	length, err := strconv.ParseInt(r.header.Get("Content-Length"), 10, 64)
	r.hasStatus, r.hasLength, r.unwritten = true, err == nil, length
	if r.request.Method == http.MethodHead || status == http.StatusNoContent || status == http.StatusNotModified {
		r.hasLength, r.unwritten = true, 0
	}
	r.started(status)
}

// beforeWrite must be called before writing n bytes, or with 0 before a flush. It calls ending if that completes the
// response.
func (r *response) beforeWrite(n int) {
	r.start(http.StatusOK)
	r.unwritten -= int64(n)
	if r.hasLength && r.unwritten <= 0 {
		r.ending()
	}
}

// watch returns a writer that reports to r. It has the optional interfaces of w or, if the request may upgrade, those
// of upgradeWriter.
func (r *response) watch(w http.ResponseWriter) (watched http.ResponseWriter) {
	if mayUpgrade(r.request) {
		w = upgradeWriter{w, r.ending}
	}
	return httpsnoop.Wrap(w, httpsnoop.Hooks{
		WriteHeader: func(next httpsnoop.WriteHeaderFunc) httpsnoop.WriteHeaderFunc {
			return func(status int) {
				r.start(status)
				next(status)
			}
		},
		Write: func(next httpsnoop.WriteFunc) httpsnoop.WriteFunc {
			return func(b []byte) (int, error) {
				// Write the last byte separately, so that the permit stays held while a slow client reads the rest.
				r.start(http.StatusOK)
				if !r.hasLength || int64(len(b)) != r.unwritten || len(b) < 2 {
					r.beforeWrite(len(b))
					return next(b)
				}
				n, err := next(b[:len(b)-1])
				if err != nil {
					return n, err
				}
				r.beforeWrite(len(b))
				last, err := next(b[n:])
				return n + last, err
			}
		},
		Flush: func(next httpsnoop.FlushFunc) httpsnoop.FlushFunc {
			return func() {
				r.beforeWrite(0)
				next()
			}
		},
		ReadFrom: func(httpsnoop.ReadFromFunc) httpsnoop.ReadFromFunc {
			return func(src io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{watched}, src) }
		},
	})
}
