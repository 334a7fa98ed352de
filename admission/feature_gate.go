package admission

import "fmt"

// A GatedOp is an operation that the previous release cannot apply, always or with certain fields. It must stay out of
// the log until the cluster has reached its level, so that the members that still run that release can follow.
type GatedOp interface {
	Op
	// RequiredLevel returns the lowest feature level at which the operation may be logged, and the API name of the field
	// or call that needs it. It returns 0 if every level that is served can apply the operation.
	RequiredLevel() (level FeatureLevel, feature string)
}

// Check returns an UpgradeRequired error if op needs a higher level than l.
func (l FeatureLevel) Check(op Op) *Error {
	if err := l.checkNames(op); err != nil {
		return err
	}
	gated, ok := op.(GatedOp)
	if !ok {
		return nil
	}
	required, feature := gated.RequiredLevel()
	if l >= required {
		return nil
	}
	return l.upgradeRequired(required, feature, feature)
}

// upgradeRequired returns the error for a feature, which the message calls subject.
func (l FeatureLevel) upgradeRequired(required FeatureLevel, feature, subject string) *Error {
	return &Error{
		Reason: UpgradeRequired,
		Message: fmt.Sprintf("%s needs feature level %d, but the cluster is at level %d; finish the upgrade (see `admitctl cluster status`)",
			subject, required, l),
		Meta: []string{"feature", feature, "required_level", fmt.Sprint(required), "feature_level", fmt.Sprint(l)},
	}
}

// RequiredLevel implements GatedOp.
func (op ApplyPolicy) RequiredLevel() (FeatureLevel, string) {
	if op.Relabel {
		return Level11, "relabel"
	}
	return 0, ""
}

// RequiredLevel implements GatedOp.
func (op *Redrive) RequiredLevel() (FeatureLevel, string) { return op.Filter.requiredLevel() }

// RequiredLevel implements GatedOp.
func (op *PurgeDead) RequiredLevel() (FeatureLevel, string) { return op.Filter.requiredLevel() }

func (f *DeadFilter) requiredLevel() (FeatureLevel, string) {
	if f.Group != "" {
		return Level11, "filter.group"
	}
	return 0, ""
}
