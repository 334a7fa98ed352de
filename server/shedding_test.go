package server

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

func TestLongReadsWaitOnlyForTheirOwnTenant(t *testing.T) {
	s := newStatusService(reads{apitest.NewStore(), &router{}}, nil, nil, "")
	for range maxViews / 2 {
		if _, err := s.views.turn(t.Context(), "acme"); err != nil {
			t.Fatal(err)
		}
	}
	for name, read := range map[string]func(context.Context, string) error{
		"TopShed": func(ctx context.Context, tenant string) error {
			_, err := s.TopShed(ctx, &admitv1.TopShedRequest{Pool: "p", Tenant: tenant})
			return err
		},
		"ListPermits": func(ctx context.Context, tenant string) error {
			_, err := s.ListPermits(ctx, &admitv1.ListPermitsRequest{Pool: "p", Tenant: tenant})
			return err
		},
	} {
		short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		if err := read(short, "acme"); status.Code(statusError(err, true)) != codes.DeadlineExceeded {
			t.Errorf("%s beyond its tenant's share: %v", name, err)
		}
		cancel()
		if err := read(apitest.Soon(t), "globex"); status.Code(statusError(err, true)) != codes.NotFound {
			t.Errorf("%s of another tenant, in a pool that does not exist: %v", name, err)
		}
	}
}
