package status

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAPartOfTheLongWindowIsLabelled(t *testing.T) {
	counts := &admitv1.TrafficCounts{Granted: 2, Cost: 3, Window: durationpb.New(61 * time.Second)}
	var got strings.Builder
	tenantTrafficText(&got, &admitv1.TenantTraffic{LastMinute: counts, Last_15Minutes: counts})
	want := "last minute: 2 granted, cost 3, 0 refused\nlast 1m1s (of the 15-minute window): 2 granted, cost 3, 0 refused\n"
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
