package middleware

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// request has the path, the headers of the contract, and a body that makes it a POST.
type request struct {
	path, tenant, rateTenant, tenantType, user, wait, hold string
	quietTenant, routeTenant, explain                      string
	body                                                   []byte
}

// response has the status 0 and an error if none arrived whole.
type response struct {
	status int
	header http.Header
	body   string
	err    error
}

func (r response) String() string {
	return fmt.Sprintf("status %d, headers %v, body %.100q, error %v", r.status, r.header, r.body, r.err)
}

// decided reports whether admit decided the request. One that fails open has no RateLimit headers.
func (r response) decided() bool { return r.header.Get("RateLimit") != "" }

// caller is one request on a connection of its own, so that it can leave.
type caller struct {
	conn    net.Conn
	written chan struct{}
	head    *http.Response
	err     error
}

func (s *servers) send(r request) *caller {
	c := &caller{written: make(chan struct{})}
	if c.conn, c.err = net.DialTimeout("tcp", s.addr, 4*hangLimit); c.err != nil {
		return c
	}
	c.err = c.conn.SetDeadline(time.Now().Add(4 * hangLimit))
	go func() { // a server need not read the body of a request that waits
		defer close(c.written)
		_, _ = c.conn.Write(r.encode(s.addr)) // reading reports a failure
	}()
	return c
}

func (r request) encode(host string) []byte {
	var b bytes.Buffer
	if r.body == nil {
		fmt.Fprintf(&b, "GET %s HTTP/1.1\r\n", r.path)
	} else {
		fmt.Fprintf(&b, "POST %s HTTP/1.1\r\nContent-Type: application/octet-stream\r\nContent-Length: %d\r\n", r.path, len(r.body))
	}
	if r.path == "/upgrade" {
		b.WriteString("Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: YWRtaXQgbWlkZGxld2FyZQ==\r\n")
	}
	for name, value := range map[string]string{
		"Host": host, "X-Tenant": r.tenant, "X-Tenant-Type": r.tenantType, "X-User": r.user, "X-Wait": r.wait, "X-Hold": r.hold,
		"X-Rate-Tenant": r.rateTenant, "X-Quiet-Tenant": r.quietTenant, "X-Route-Tenant": r.routeTenant, "X-Explain": r.explain,
	} {
		if value != "" {
			fmt.Fprintf(&b, "%s: %s\r\n", name, value)
		}
	}
	b.WriteString("\r\n")
	return append(b.Bytes(), r.body...)
}

// headers waits for the start of the response.
func (c *caller) headers() response {
	if c.err == nil && c.head == nil {
		c.head, c.err = http.ReadResponse(bufio.NewReader(c.conn), nil)
	}
	if c.err != nil {
		return response{err: c.err}
	}
	return response{status: c.head.StatusCode, header: c.head.Header}
}

// response waits for the whole response, and closes the connection.
func (c *caller) response() response {
	defer c.leave()
	r := c.headers()
	if r.err != nil {
		return r
	}
	body, err := io.ReadAll(c.head.Body)
	if err != nil {
		return response{err: err}
	}
	r.body = string(body)
	return r
}

func (c *caller) leave() {
	if c.conn != nil {
		_ = c.conn.Close() // it may be closed already
		<-c.written
	}
}

func (s *servers) fetch(r request) response {
	got := s.send(r).response()
	if r.tenant != "" && r.tenantType == "" && got.status == http.StatusOK && !got.decided() {
		s.failedOpen.Add(1)
	}
	return got
}
