package server

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc"
)

func TestAChainIsNestedOnceForEachMethod(t *testing.T) {
	named := func(name string) grpc.UnaryServerInterceptor {
		return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
			return handler(ctx, fmt.Sprint(req, " ", name, info.FullMethod))
		}
	}
	intercept := chain(named("outer"), nil, named("inner"))
	for i, method := range []string{"/a", "/b", "/a"} {
		got, _ := intercept(t.Context(), i, &grpc.UnaryServerInfo{FullMethod: method}, func(_ context.Context, req any) (any, error) {
			return fmt.Sprint(req, " handler", method), nil
		})
		if want := fmt.Sprintf("%d outer%s inner%[2]s handler%[2]s", i, method); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	intercept, info := chain(toStatus, toStatus, toStatus), &grpc.UnaryServerInfo{FullMethod: "/a"}
	handler := func(context.Context, any) (any, error) { return nil, nil }
	if n := testing.AllocsPerRun(10, func() { _, _ = intercept(t.Context(), nil, info, handler) }); n > 0 {
		t.Errorf("a call makes %v allocations, want none", n)
	}
}
