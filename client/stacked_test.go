package client_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
)

func TestStackedLimitsAreLoggedOnce(t *testing.T) {
	// Each returns a function that sends a request through one shared limit, and then through a new one for its Work.
	adapters := map[string]func(*testing.T, *client.Client, middleware.Option) func(client.Work){
		"HTTP": func(_ *testing.T, c *client.Client, log middleware.Option) func(client.Work) {
			limit := func(w client.Work) func(http.Handler) http.Handler {
				return middleware.HTTP(c, func(*http.Request) client.Work { return w }, log)
			}
			first := limit(work)
			return func(w client.Work) {
				first(limit(w)(http.NotFoundHandler())).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
			}
		},
		"gRPC": func(t *testing.T, c *client.Client, log middleware.Option) func(client.Work) {
			limit := func(w client.Work) grpc.UnaryServerInterceptor {
				return middleware.UnaryServerInterceptor(c, func(context.Context, string, any) client.Work { return w }, log)
			}
			first, info := limit(work), &grpc.UnaryServerInfo{FullMethod: "/shop/Search"}
			return func(w client.Work) {
				_, _ = first(t.Context(), nil, info, func(ctx context.Context, _ any) (any, error) {
					return limit(w)(ctx, nil, info, func(context.Context, any) (any, error) { return "ok", nil })
				})
			}
		},
	}
	otherPool, otherTenant := work, work
	otherPool.Pool, otherTenant.Tenant = "other", "other"
	for name, adapter := range adapters {
		t.Run(name, func(t *testing.T) {
			inBubble(t, new(fake), func(t *testing.T, c *client.Client) {
				var logged strings.Builder
				send := adapter(t, c, middleware.WithLogger(slog.New(slog.NewTextHandler(&logged, nil))))
				for i, step := range []struct {
					second client.Work
					lines  int
				}{{middleware.Exempt, 0}, {otherPool, 0}, {otherTenant, 0}, {work, 1}, {work, 1}} {
					send(step.second)
					if got := strings.Count(logged.String(), "charged twice"); got != step.lines {
						t.Errorf("after request %d: got %d lines, want %d", i, got, step.lines)
					}
				}
			})
		})
	}
}
