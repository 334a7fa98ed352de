package admission

import "fmt"

// FeatureLevel selects the version of the rules. It is replicated state, and every
// change to a decision is gated on it, so a log always replays to the same results.
type FeatureLevel uint32

// The feature levels. docs/upgrade.md lists what each one changes.
const (
	Level1 FeatureLevel = 1
	Level2 FeatureLevel = 2
)

// LatestLevel returns the highest feature level that this version supports.
func LatestLevel() FeatureLevel { return Level2 }

// Upgrade raises the feature level to Level, which must not exceed LatestLevel. It never
// lowers it. Its result is an *UpgradeResult.
type Upgrade struct {
	Level FeatureLevel
}

// UpgradeResult holds the feature level before and after an Upgrade.
type UpgradeResult struct {
	From, To FeatureLevel
}

func (Upgrade) isOp() {}

// NewAt returns an empty state at a feature level. Use New to replay a log: every log
// starts at level 1 and records its own upgrades.
func NewAt(level FeatureLevel) *State {
	s := New()
	s.upgrade(Upgrade{Level: level})
	return s
}

// FeatureLevel returns the feature level in force.
func (s *State) FeatureLevel() FeatureLevel { return s.featureLevel }

func (s *State) upgrade(op Upgrade) *UpgradeResult {
	from := s.featureLevel
	s.featureLevel = max(from, op.Level)
	for _, p := range s.pools.list {
		p.featureLevel = s.featureLevel
	}
	gains := func(r rule) bool { return !from.has(r) && s.featureLevel.has(r) }
	if gains(boundedRefunds) {
		s.backfillRefunds()
	}
	if gains(shedExhaustedWaiters) {
		for _, p := range s.pools.list {
			s.indexWaiterCosts(p)
			s.endExhausted(p)
		}
	}
	return &UpgradeResult{From: from, To: s.featureLevel}
}

// gatedOp is an operation that needs more than level 1, always or for some fields.
type gatedOp interface {
	requiredLevel() (level FeatureLevel, feature string)
}

// RequiredLevel returns the lowest feature level at which op may be logged, and the API
// name of the field or call that needs it, with the value for an identifier. Older binaries
// cannot replay such an operation, so the caller must reject it below that level.
func RequiredLevel(op Op) (level FeatureLevel, feature string) {
	if field, id := extendedID(op); id != "" {
		return ruleLevels[extendedIDs], field + ` "` + id + `"`
	}
	if gated, ok := op.(gatedOp); ok {
		return gated.requiredLevel()
	}
	return Level1, ""
}

// Check returns an UpgradeRequired error if op needs a higher level than l.
func (l FeatureLevel) Check(op Op) *Error {
	return l.Require(RequiredLevel(op))
}

// Require returns an UpgradeRequired error that names the feature if l is below required.
func (l FeatureLevel) Require(required FeatureLevel, feature string) *Error {
	if l >= required {
		return nil
	}
	return &Error{
		Reason: UpgradeRequired,
		Message: fmt.Sprintf("%s needs feature level %d, but the cluster is at level %d; update every node, then run `admitctl cluster upgrade`",
			feature, required, l),
		Meta: []string{"feature", feature, "required_level", fmt.Sprint(required), "feature_level", fmt.Sprint(l)},
	}
}
