package client_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestWaitOverAMinute(t *testing.T) {
	for name, tc := range map[string]struct {
		shed   *admitv1.Shed
		queued bool
		waits  []time.Duration
	}{
		"queued":          {&admitv1.Shed{PollAfter: durationpb.New(time.Second)}, true, []time.Duration{time.Minute, time.Minute, 30 * time.Second}},
		"refill too late": {&admitv1.Shed{RetryAfter: durationpb.New(time.Hour)}, false, []time.Duration{time.Minute}},
		"never grantable": {&admitv1.Shed{}, false, []time.Duration{time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{onAcquire: func(_ int, r *admitv1.AcquireRequest) (*admitv1.Decision, error) {
				if tc.queued {
					hold(context.Background(), r.GetMaxWait().AsDuration())
				}
				return shed(tc.shed), nil
			}}
			inBubble(t, f, func(t *testing.T, c *client.Client) {
				err := c.Take(t.Context(), client.Work{Pool: "p", Tenant: "t", MaxWait: 150 * time.Second})
				if _, ok := errors.AsType[*client.ShedError](err); !ok {
					t.Errorf("got %v, want a ShedError", err)
				}
				var waits []time.Duration
				for _, a := range noted(f, &f.acquires) {
					waits = append(waits, a.req.GetMaxWait().AsDuration())
				}
				if !slices.Equal(waits, tc.waits) {
					t.Errorf("sent max_wait %v, want %v", waits, tc.waits)
				}
			})
		})
	}
}
