package admission

import (
	"strings"
	"testing"
)

type newOp struct{ *Acquire }

func (newOp) RequiredLevel() (FeatureLevel, string) { return LatestLevel(), "a new field" }

func TestANewOperationWaitsForItsLevel(t *testing.T) {
	want(t, "an operation without a gate", FloorLevel().Check(&Acquire{}), nil)
	want(t, "at its level", LatestLevel().Check(newOp{}), nil)
	err := FloorLevel().Check(newOp{})
	if err == nil || err.Reason != UpgradeRequired || !strings.HasPrefix(err.Message, "a new field needs feature level") {
		t.Errorf("below its level: %v", err)
	}
}

func TestEveryLevelHasAMigrationRow(t *testing.T) {
	want(t, "the last row", FeatureLevel(len(migrations())-1), LatestLevel())
}
