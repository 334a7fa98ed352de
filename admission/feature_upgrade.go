package admission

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

// migrations returns a table with one row for each level from 9 on: the function that converts a state of the level
// before it, or nil if that state needs no conversion. It runs under the rules of its own level, even if the upgrade goes
// further. Stored logs replay it, so it must not change once its level is released.
func migrations() []func(*State) {
	return []func(*State){
		Level9: (*State).parkOverlappingRuns,
	}
}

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
	s.setLevel(max(from, min(op.Level, Level8)))
	s.legacyMigrate(from)
	for s.featureLevel < op.Level {
		s.setLevel(s.featureLevel + 1)
		if migrate := migrations()[s.featureLevel]; migrate != nil {
			migrate(s)
		}
	}
	return &UpgradeResult{From: from, To: s.featureLevel}
}

func (s *State) setLevel(level FeatureLevel) {
	s.featureLevel = level
	for _, p := range s.pools.list {
		p.featureLevel = level
		p.buckets.SetRules(level.bucketRules())
	}
}
