package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
)

// web is an application behind the HTTP middleware.
type web struct {
	handler http.Handler
	stats   middleware.Stats
}

func (d *driver) useMiddleware(cmd command) {
	opts := []middleware.Option{middleware.WithStats(&d.web.stats), middleware.WithTimeout(time.Duration(cmd.Timeout) * time.Second)}
	if cmd.FailOpen {
		opts = append(opts, middleware.WithFailOpen())
	}
	work := client.Work{Pool: d.pool, Tenant: "acme", TTL: time.Duration(cmd.TTL) * time.Second}
	limit := middleware.HTTP(d.client, func(*http.Request) client.Work { return work }, opts...)
	d.web.handler = limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if name := r.URL.Path[1:]; name != "" {
			_ = d.job(r.Context(), name)
		}
	}))
}

var resetSeconds = regexp.MustCompile(`\d+$`)

func (d *driver) request(cmd command) string {
	path, resp := "/", httptest.NewRecorder()
	if cmd.Hold {
		path += cmd.ID
	}
	d.web.handler.ServeHTTP(resp, httptest.NewRequest(http.MethodGet, path, nil))
	state := resetSeconds.ReplaceAllStringFunc(resp.Header().Get("RateLimit"), func(digits string) string {
		seconds, _ := strconv.ParseFloat(digits, 64)
		return fmt.Sprintf("%.0fh", seconds/3600)
	})
	return strings.TrimSpace(fmt.Sprintln(resp.Code, resp.Header().Get("RateLimit-Policy"), state))
}

func (d *driver) stats(cmd command) string {
	s := &d.web.stats
	for cmd.Wait > 0 && s.BreakerOpen() {
		time.Sleep(20 * time.Millisecond)
	}
	state := map[bool]string{true: "open", false: "closed"}[s.BreakerOpen()]
	return fmt.Sprintf("failed_open=%d failed_closed=%d breaker=%s", s.FailedOpen(), s.FailedClosed(), state)
}
