package cluster

import (
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestUnsetFeatureLevelMeansOne(t *testing.T) {
	if got, want := featureLevelText(&admitv1.ListMembersResponse{}), "feature level 1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
