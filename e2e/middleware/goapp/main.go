// Command goapp is the net/http application of the middleware cases. Its contract is in the parent package.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
)

func main() {
	c, err := client.Dial(os.Getenv("ADMIT_ADDR"))
	if err != nil {
		log.Fatal(err)
	}
	timeout, err := time.ParseDuration(os.Getenv("TIMEOUT_MS") + "ms")
	if err != nil {
		log.Fatal(err)
	}
	opts := []middleware.Option{
		middleware.WithFailOpen(), middleware.WithTimeout(timeout), middleware.WithRefusalHandler(refuse),
		middleware.WithRefundStatus(func(status int) bool { return status == http.StatusServiceUnavailable }),
	}
	limit := middleware.HTTP(c, work, opts...)
	rate := middleware.HTTP(c, rateWork("X-Rate-Tenant", 1), opts...)
	quiet := middleware.HTTP(c, rateWork("X-Quiet-Tenant", 1), append(opts, middleware.WithoutRateLimitHeaders())...)
	route := middleware.HTTP(c, rateWork("X-Route-Tenant", 2), opts...)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), recovered(quiet(rate(limit(route(routes())))))))
}

func work(r *http.Request) client.Work {
	w := client.Work{Pool: "api", Tenant: r.Header.Get("X-Tenant")}
	if w.Tenant == "" {
		return middleware.Exempt
	}
	if r.Header.Get("X-Tenant-Type") != "" { // none or empty
		w.Tenant = ""
	}
	if user := r.Header.Get("X-User"); user != "" {
		w.Keys = &client.Keys{"user": user}
	}
	w.MaxWait, _ = time.ParseDuration(r.Header.Get("X-Wait") + "s") // 0 without the header
	return w
}

func rateWork(header string, cost int64) func(*http.Request) client.Work {
	return func(r *http.Request) client.Work {
		if tenant := r.Header.Get(header); tenant != "" {
			return client.Work{Pool: "api", Tenant: tenant, Cost: cost, RateOnly: true}
		}
		return middleware.Exempt
	}
}

func refuse(w http.ResponseWriter, r *http.Request, why middleware.Refusal) {
	status := http.StatusTooManyRequests
	if r.Header.Get("X-Explain") != "" {
		status = http.StatusPaymentRequired
	}
	http.Error(w, fmt.Sprintf("%s %s %.0f", why.Kind, why.Limit, why.ResetsIn.Seconds()), status)
}

func routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/ok", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	mux.HandleFunc("/error", http.NotFound)
	mux.HandleFunc("/crash", func(http.ResponseWriter, *http.Request) { panic("crash") })
	mux.Handle("/redirect", http.RedirectHandler("/ok", http.StatusFound))
	mux.HandleFunc("/own", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusCreated) })
	mux.HandleFunc("/unavailable", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	mux.HandleFunc("/large", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(256<<10))
		_, _ = io.WriteString(w, strings.Repeat(".", 256<<10))
		w.(http.Flusher).Flush()
	})
	mux.HandleFunc("/chunks", func(w http.ResponseWriter, _ *http.Request) {
		for range 2 {
			_, _ = io.WriteString(w, ".")
			w.(http.Flusher).Flush()
		}
	})
	mux.HandleFunc("/empty", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
		_ = http.NewResponseController(w).Flush()
	})
	mux.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test compares it
		_, _ = w.Write(body)
	})
	mux.HandleFunc("/hold", func(_ http.ResponseWriter, r *http.Request) { hold(context.Background(), r, func() {}) })
	mux.HandleFunc("/stream", func(w http.ResponseWriter, r *http.Request) {
		hold(r.Context(), r, func() {
			_, _ = io.WriteString(w, ".")
			w.(http.Flusher).Flush()
		})
		_, _ = io.WriteString(w, "end")
	})
	mux.HandleFunc("/background", func(_ http.ResponseWriter, r *http.Request) { go hold(context.Background(), r, func() {}) })
	mux.HandleFunc("/upgrade", upgrade)
	return mux
}

// upgrade takes over the connection as WebSocket libraries do. No frames follow.
func upgrade(w http.ResponseWriter, r *http.Request) {
	conn, _, err := w.(http.Hijacker).Hijack()
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	hold(r.Context(), r, func() {})
}

func hold(ctx context.Context, r *http.Request, each func()) {
	file := filepath.Join(os.Getenv("HOLD_DIR"), filepath.Base(r.Header.Get("X-Hold")))
	for err := os.WriteFile(file, nil, 0o600); err == nil && ctx.Err() == nil; _, err = os.Stat(file) {
		each()
		time.Sleep(10 * time.Millisecond)
	}
}

// recovered turns a panic into a 500, as web frameworks do.
func recovered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				http.Error(w, "internal error", http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	})
}
