package cluster

import (
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestNodeWithoutDataHasNoFeatureLevel(t *testing.T) {
	if got, want := featureLevelText(&admitv1.ListMembersResponse{}), "this node has no data yet, and is waiting for a cluster"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
