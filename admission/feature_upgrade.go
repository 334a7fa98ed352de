package admission

// Upgrade raises the feature level to Level, which must not exceed LatestLevel. It never
// lowers it. Its result is an *UpgradeResult.
type Upgrade struct {
	Level FeatureLevel
	// Secret is random text. From Level9 on, the state keeps the first one that it gets; see State.Secret. Dumps of the
	// log leave it out.
	Secret string `json:"-"`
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
		Level9: func(s *State) {
			s.parkOverlappingRuns()
			s.layerStoredOverrides()
		},
		Level10: func(s *State) {
			for _, p := range s.pools.list {
				s.waiters.reorderLocks(p)
			}
			s.seatRunningJobs()
		},
		Level11: func(s *State) {
			for _, p := range s.pools.list {
				s.configureLimits(p)
				p.orderLanes()
			}
			s.waiters.chargeValueShares()
			s.memory.inherit()
			s.memory.settle()
		},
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

// Secret returns the cluster's secret. No decision depends on it. A restored backup and a moved pool keep it.
func (s *State) Secret() string { return s.secret }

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
	if s.secret == "" && s.featureLevel.has(keepSecret) {
		s.secret = op.Secret
	}
	return &UpgradeResult{From: from, To: s.featureLevel}
}

func (s *State) setLevel(level FeatureLevel) {
	s.featureLevel = level
	for _, p := range s.pools.list {
		p.featureLevel = level
		p.buckets.SetRules(level.bucketRules())
		p.usage.ChargePacked(level.has(packUsage))
		p.finished.ChargePacked(level.has(packRecords))
	}
}
