package client_test

import (
	"bufio"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

type hijackable struct{ http.ResponseWriter }

func (hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, nil }

func TestAnUpgradeEndsThePermitAndNotTheHandler(t *testing.T) {
	f := new(fake)
	inBubble(t, f, func(t *testing.T, c *client.Client) {
		serve := func(handler http.HandlerFunc) (panicked any) {
			defer func() { panicked = recover() }()
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("Upgrade", "websocket")
			middleware.HTTP(c, func(*http.Request) client.Work { return work })(handler).ServeHTTP(hijackable{httptest.NewRecorder()}, r)
			return nil
		}
		released := func() int {
			time.Sleep(time.Minute)
			return len(noted(f, &f.releases))
		}
		serve(func(w http.ResponseWriter, r *http.Request) {
			before := released()
			_, _, _ = http.NewResponseController(w).Hijack()
			if after := released(); before != 0 || after != 1 || r.Context().Err() != nil {
				t.Errorf("%d releases before the upgrade and %d after it, and the context has %v", before, after, r.Context().Err())
			}
		})
		panicked := serve(func(http.ResponseWriter, *http.Request) { panic("crash") })
		if all := noted(f, &f.releases); panicked != "crash" || len(all) != 2 || all[1].req.GetOutcome() != admitv1.Outcome_OUTCOME_FAILED {
			t.Errorf("a panic gave %v and the releases %v", panicked, all)
		}
	})
}
