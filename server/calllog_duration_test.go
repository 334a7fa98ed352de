package server

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/admitd/admit/internal/dev/bubble"
)

func TestFailedCallIsLoggedWithItsDuration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out strings.Builder
		intercept := logCalls(slog.New(slog.NewTextHandler(&out, nil)), false)
		for _, result := range []error{nil, errors.New("failed")} {
			intercept(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: "/s/m"}, func(context.Context, any) (any, error) {
				<-time.After(3 * time.Second)
				return nil, result
			})
		}
		if log := out.String(); strings.Count(log, "duration=") != 1 || !strings.Contains(log, "duration=3s") {
			t.Errorf("want one line with duration=3s, got:\n%s", log)
		}
	})
}
