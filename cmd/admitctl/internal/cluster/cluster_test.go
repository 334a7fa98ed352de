package cluster

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestClockSkewNamesTheNodeAndDirection(t *testing.T) {
	for skew, want := range map[time.Duration]string{time.Minute: "n1 is 1m0s ahead of", -7 * time.Second: "n1 is 7s behind"} {
		if got := clockSkewText(&admitv1.Member{NodeId: "n1", ClockSkew: durationpb.New(skew)}); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
}
