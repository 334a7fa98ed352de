package conformance

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestGoHTTPMiddleware(t *testing.T) {
	t.Parallel()
	d := singleNode(t)
	d.applyPolicy(t, "name: api, "+oneSlot+twoTokens)
	stopped := harness.StartNode(t, harness.Folder(t))
	stopped.Kill()
	down := stopped.Dial(client.WithRetryFor(0))
	acme := client.Work{Pool: "api", Tenant: "acme"}

	for _, tc := range []struct {
		name       string
		client     *client.Client
		work       client.Work
		failOpen   bool
		status     int
		retryAfter time.Duration
	}{
		{"admitted", d.admin, acme, false, http.StatusOK, 0},
		{"slot released", d.admin, acme, false, http.StatusOK, 0},
		{"over the rate", d.admin, acme, true, http.StatusTooManyRequests, 2 * time.Hour},
		{"never grantable", d.admin, client.Work{Pool: "api", Tenant: "acme", Cost: 3}, true, http.StatusTooManyRequests, 0},
		{"anonymous", d.admin, client.Work{Pool: "api"}, true, http.StatusInternalServerError, 0},
		{"anonymous in an outage", down, client.Work{Pool: "api"}, true, http.StatusInternalServerError, 0},
		{"invalid tenant", d.admin, client.Work{Pool: "api", Tenant: "a b"}, true, http.StatusBadRequest, 0},
		{"huge tenant", d.admin, client.Work{Pool: "api", Tenant: strings.Repeat("a", 5<<20)}, true, http.StatusBadRequest, 0},
		{"unknown pool", d.admin, client.Work{Pool: "typo", Tenant: "acme"}, true, http.StatusInternalServerError, 0},
		{"exempt", down, middleware.Exempt, false, http.StatusOK, 0},
		{"zero work", down, client.Work{}, true, http.StatusInternalServerError, 0},
		{"outage", down, acme, false, http.StatusServiceUnavailable, 0},
		{"huge key in an outage", down, client.Work{Pool: "api", Tenant: "acme", Keys: &client.Keys{"user": strings.Repeat("a", 2000)}}, true, http.StatusBadRequest, 0},
		{"outage, fail open", down, acme, true, http.StatusOK, 0},
	} {
		opts := []middleware.Option{middleware.WithLogger(slog.New(slog.NewTextHandler(t.Output(), nil)))}
		if tc.failOpen {
			opts = append(opts, middleware.WithFailOpen())
		}
		limit := middleware.HTTP(tc.client, func(*http.Request) client.Work { return tc.work }, opts...)
		served, resp := false, httptest.NewRecorder()
		limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served = true })).
			ServeHTTP(resp, httptest.NewRequest(http.MethodGet, "/", nil))

		if explained := strings.Contains(resp.Body.String(), "the tenant must be"); explained != strings.HasSuffix(tc.name, " tenant") {
			t.Errorf("%s: got the message %q", tc.name, resp.Body)
		}
		seconds, _ := strconv.Atoi(resp.Header().Get("Retry-After"))
		retryAfter := (time.Duration(seconds) * time.Second).Round(time.Hour)
		if resp.Code != tc.status || retryAfter != tc.retryAfter || served != (tc.status == http.StatusOK) {
			t.Errorf("%s: got %d, Retry-After %v, served %t; want %d, %v", tc.name, resp.Code, retryAfter, served, tc.status, tc.retryAfter)
		}
	}
}

// The first limit is refunded only if no handler has run.
func TestGoStackedLimits(t *testing.T) {
	t.Parallel()
	d := singleNode(t)
	d.applyPolicy(t, "name: api, buckets: [{name: b, scope: TENANT, capacity: 10, refill: 1, period: 2h}]")
	type call struct {
		method string
		cost   int64
	}
	for tenant, tc := range map[string]struct {
		later []call
		left  int64
	}{
		"refused":       {[]call{{"/a", 11}}, 10},
		"other-request": {[]call{{"/b", 10}}, 9},
		"after-work":    {[]call{{"/a", 2}, {"/a", 10}}, 8},
		"repeated":      {[]call{{"/a", 1}, {"/a", 1}, {"/a", 1}, {"/a", 10}}, 7},
	} {
		limit := middleware.UnaryServerInterceptor(d.admin, func(_ context.Context, _ string, cost any) client.Work {
			return client.Work{Pool: "api", Tenant: tenant, Cost: cost.(int64)}
		})
		_, err := limit(t.Context(), int64(1), &grpc.UnaryServerInfo{FullMethod: "/a"}, func(ctx context.Context, _ any) (_ any, err error) {
			for _, c := range tc.later {
				_, err = limit(ctx, c.cost, &grpc.UnaryServerInfo{FullMethod: c.method}, func(context.Context, any) (any, error) { return nil, nil })
			}
			return nil, err
		})
		var left int64
		for d.admin.Take(t.Context(), client.Work{Pool: "api", Tenant: tenant}) == nil {
			left++
		}
		if status.Code(err) != codes.ResourceExhausted || left != tc.left {
			t.Errorf("%s: got %v and %d tokens left; want a refusal and %d", tenant, err, left, tc.left)
		}
	}
}

// A request ID is charged once, refunded like any other request, and charged again if it is repeated after that.
func TestGoRefundsARequestWithItsOwnID(t *testing.T) {
	t.Parallel()
	d := singleNode(t)
	d.applyPolicy(t, "name: api, buckets: [{name: credit, scope: TENANT, capacity: 10, one_shot: true}]")
	limit := middleware.HTTP(d.admin, func(r *http.Request) client.Work {
		return client.Work{Pool: "api", Tenant: "acme", RateOnly: true, RequestID: r.URL.Path[1:]}
	}, middleware.WithRefundStatus(func(status int) bool { return status == http.StatusServiceUnavailable }))
	for i, step := range []struct {
		id     string
		status int
		left   int64
	}{
		{"a", http.StatusOK, 9}, {"a", http.StatusOK, 9},
		{"b", http.StatusServiceUnavailable, 9}, {"b", http.StatusServiceUnavailable, 9}, {"b", http.StatusOK, 8},
	} {
		resp := httptest.NewRecorder()
		limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(step.status) })).
			ServeHTTP(resp, httptest.NewRequest(http.MethodGet, "/"+step.id, nil))
		tenant, err := d.admin.Status().GetTenant(t.Context(), &admitv1.GetTenantRequest{Pool: "api", Tenant: "acme"})
		check(t, err)
		if left := tenant.GetTenant().GetBuckets()[0].GetLevel(); resp.Code != step.status || left != step.left {
			t.Errorf("request %d: got %d and %d tokens left, want %d and %d", i, resp.Code, left, step.status, step.left)
		}
	}
}

func TestGoGRPCInterceptors(t *testing.T) {
	t.Parallel()
	d := singleNode(t)
	d.applyPolicy(t, "name: api, "+oneSlot)
	work := func(context.Context, string, any) client.Work { return client.Work{Pool: "api", Tenant: "acme"} }
	server := grpc.NewServer(
		grpc.UnaryInterceptor(middleware.UnaryServerInterceptor(d.admin, work)),
		grpc.StreamInterceptor(middleware.StreamServerInterceptor(d.admin, work)))
	healthv1.RegisterHealthServer(server, health.NewServer())
	api := healthv1.NewHealthClient(dialGRPC(t, serveGRPC(t, server)))
	call := func(service string) error {
		_, err := api.Check(t.Context(), &healthv1.HealthCheckRequest{Service: service})
		return err
	}
	streams, closeStreams := context.WithCancel(t.Context())
	defer closeStreams()
	watch := func() error {
		stream, err := api.Watch(streams, &healthv1.HealthCheckRequest{})
		check(t, err)
		_, err = stream.Recv()
		return err
	}

	if err := call("unknown"); status.Code(err) != codes.NotFound {
		t.Errorf("got %v, want the handler's NotFound", err)
	}
	check(t, watch()) // holds the only slot
	for _, err := range []error{call(""), watch()} {
		st := status.Convert(err)
		if st.Code() != codes.ResourceExhausted || len(st.Details()) != 1 || st.Details()[0].(*errdetails.RetryInfo).GetRetryDelay().AsDuration() <= 0 {
			t.Errorf("got %v with %v, want ResourceExhausted with a retry delay", err, st.Details())
		}
	}
	closeStreams()
	harness.WaitFor(t, hangLimit, "the stream's slot", func() bool { return call("") == nil })
}

func TestGoInterceptorsRefundAndExplain(t *testing.T) {
	t.Parallel()
	d := singleNode(t)
	d.applyPolicy(t, "name: api, buckets: [{name: credit, scope: TENANT, capacity: 1, one_shot: true}]")
	var why middleware.Refusal
	limit := middleware.UnaryServerInterceptor(d.admin,
		func(context.Context, string, any) client.Work {
			return client.Work{Pool: "api", Tenant: "acme", RateOnly: true}
		},
		middleware.WithRefundCode(func(c codes.Code) bool { return c == codes.Internal }),
		middleware.WithRefusalError(func(_ context.Context, r middleware.Refusal) error {
			why = r
			return status.Error(codes.PermissionDenied, "upgrade your plan")
		}))
	for _, step := range []struct{ handler, want codes.Code }{
		{codes.Internal, codes.Internal}, {codes.NotFound, codes.NotFound}, {codes.OK, codes.PermissionDenied},
	} {
		_, err := limit(t.Context(), nil, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) {
			return nil, status.Error(step.handler, "")
		})
		if status.Code(err) != step.want {
			t.Errorf("got %v, want %v", err, step.want)
		}
	}
	if want := (middleware.Refusal{Limit: "credit", Kind: middleware.Quota}); why != want {
		t.Errorf("got %+v, want %+v", why, want)
	}
}
