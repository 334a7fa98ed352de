package proxy

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
)

const (
	connectTimeout   = 10 * time.Second
	idleTimeout      = 50 * time.Second // below the minute after which many servers hang up
	plainIdleTimeout = 4 * time.Second  // llama.cpp, uvicorn and Node.js hang up after 5, and without TLS a connection is cheap
	maxHeaderBytes   = 64 << 10
	copyBufferBytes  = 8 << 10
	maxIdlePerTarget = 1024
)

func newTransport(target *url.URL, targetTimeout time.Duration) *http.Transport {
	idle := idleTimeout
	if target.Scheme == "http" {
		idle = plainIdleTimeout
	}
	t := &http.Transport{
		Proxy:                  vetoResend,
		DialContext:            (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout:    connectTimeout,
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: idleTimeout},
		DisableCompression:     true,
		WriteBufferSize:        copyBufferBytes,
		MaxIdleConnsPerHost:    maxIdlePerTarget,
		IdleConnTimeout:        idle,
		ResponseHeaderTimeout:  targetTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes,
	}
	//lint:ignore SA1019 net/http's own copy of HTTP/2 repeats any request after a PROTOCOL_ERROR, and this one does not
	_ = http2.ConfigureTransport(t) // fails only for a transport that has HTTP/2 already
	return t
}

// maxTries bounds how often net/http sends a request that the target says it has not processed.
const maxTries = 3

// delivery tracks how far a request to the target has been sent.
type delivery struct {
	connecting, written, http2 atomic.Bool
	tries                      atomic.Int32
}

type deliveryKey struct{}

var (
	errNotResent = errors.New("the connection closed before the response")
	// errNoConnection marks a failure to connect, or maxTries refused streams, which are the target's fault. Other
	// errors before the request is written may be caused by the request.
	errNoConnection = errors.New("no connection")
)

// nextTry returns an error if net/http must not send the request again. On HTTP/1 it repeats a GET, or a request with an
// Idempotency-Key, whose connection broke. HTTP/2 repeats only after REFUSED_STREAM and GOAWAY, which say that nothing was done.
func (d *delivery) nextTry() error {
	if d.written.Load() && !d.http2.Load() {
		return errNotResent
	}
	d.written.Store(false)
	if d.tries.Load() >= maxTries {
		return fmt.Errorf("%w: the target refused %d streams", errNoConnection, maxTries)
	}
	return nil
}

// vetoResend stops net/http from resending a request. It is installed as Transport.Proxy, the only hook that can fail a
// resend on HTTP/1.
func vetoResend(req *http.Request) (*url.URL, error) {
	if err := req.Context().Value(deliveryKey{}).(*delivery).nextTry(); err != nil {
		return nil, err
	}
	return http.ProxyFromEnvironment(req)
}

// send sends a request with the given body, and prevents resends that could process it twice. Afterwards d.written says
// whether the target may have processed it. The caller must eventually cancel ctx.
func (d *delivery) send(ctx context.Context, t *http.Transport, req *http.Request, body []byte) (resp *http.Response, err error) {
	ctx, veto := context.WithCancelCause(ctx)
	req = req.WithContext(httptrace.WithClientTrace(context.WithValue(ctx, deliveryKey{}, d), &httptrace.ClientTrace{
		GetConn: func(string) { d.connecting.Store(true) },
		GotConn: func(info httptrace.GotConnInfo) {
			d.connecting.Store(false)
			if d.nextTry() != nil { // HTTP/2 looks at the context just before it writes
				veto(d.nextTry())
				return
			}
			conn, secure := info.Conn.(*tls.Conn)
			d.http2.Store(secure && conn.ConnectionState().NegotiatedProtocol == "h2")
		},
		WroteHeaders: func() {
			d.written.Store(true)
			d.tries.Add(1)
		},
	}))
	req.Body, req.ContentLength, req.TransferEncoding = nil, int64(len(body)), nil
	if len(body) > 0 {
		// The response keeps its request, which must not keep the body for as long as a stream lasts.
		var held atomic.Pointer[[]byte]
		held.Store(&body)
		defer held.Store(new([]byte))
		req.GetBody = func() (io.ReadCloser, error) { return newRequestBody(*held.Load()), nil }
		req.Body, _ = req.GetBody()
	}
	resp, err = t.RoundTrip(req)
	switch cause := context.Cause(ctx); {
	case err == nil:
	case errors.Is(cause, errNoConnection):
		err = cause
	case d.connecting.Load():
		err = fmt.Errorf("%w: %w", errNoConnection, err)
	}
	return resp, err
}

func newRequestBody(body []byte) io.ReadCloser {
	if len(body) < copyBufferBytes { // net/http sends this type in one write with the headers
		return io.NopCloser(bytes.NewReader(body))
	}
	return &requestBody{body}
}

// requestBody drops its bytes once they are read, so that they can be freed while the response streams.
type requestBody struct{ rest []byte }

func (b *requestBody) Read(p []byte) (int, error) {
	n, err := bytes.NewReader(b.rest).Read(p)
	b.rest = b.rest[n:]
	if len(b.rest) == 0 {
		b.rest = nil
	}
	return n, err
}

func (*requestBody) Close() error { return nil }

// bufferPool is an httputil.BufferPool. Each stream holds a buffer, so they are small.
type bufferPool struct{ pool sync.Pool }

var copyBuffers = &bufferPool{sync.Pool{New: func() any { return new([copyBufferBytes]byte) }}}

func (p *bufferPool) Get() []byte  { return p.pool.Get().(*[copyBufferBytes]byte)[:] }
func (p *bufferPool) Put(b []byte) { p.pool.Put((*[copyBufferBytes]byte)(b)) }

// discardLog is for httputil, whose errors are logged where they arise.
var discardLog = log.New(io.Discard, "", 0)
