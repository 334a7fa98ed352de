package server

import (
	"testing"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

func TestLaneHistory(t *testing.T) {
	h, _ := startWithPolicy(t)
	h.server.past.Sample(time.Now())
	got, err := h.Status.LaneHistory(apitest.Soon(t), &admitv1.LaneHistoryRequest{Pool: "email"})
	if err != nil || len(got.GetSamples()) != 1 || got.GetSamples()[0].GetLanes()[0].GetLane() != "transactional" {
		t.Errorf("got %v, %v", got, err)
	}
	for pool, want := range map[string]string{"nowhere": "POOL_NOT_FOUND", "": "INVALID_FIELD"} {
		_, err := h.Status.LaneHistory(apitest.Soon(t), &admitv1.LaneHistoryRequest{Pool: pool})
		if got := tell(t, err); got.reason != want {
			t.Errorf("%q: got %+v, want %s", pool, got, want)
		}
	}
}
