package admission

import (
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/policy"
)

// keptRevisions bounds the policies that are kept beside the one in force.
const keptRevisions = 20

// RevisionRow is a policy that was in force.
type RevisionRow struct {
	Revision  int64
	AppliedAt Wall
	Policy    Policy
	// AppliedBy names who applied it, or is empty if that is not known.
	AppliedBy string
}

func (op ApplyPolicy) requiredLevel() (FeatureLevel, string) {
	if op.AppliedBy != "" {
		return Level2, "applied_by"
	}
	if field := policy.Level2Field(op.Policy); field != "" {
		return Level2, field
	}
	return Level1, ""
}

func (s *State) currentRevision() RevisionRow {
	return RevisionRow{s.revision, s.appliedAt, s.policy, s.appliedBy}
}

// archivePolicy keeps the policy in force as one that was. The list is replaced and never
// changed: images share it.
func (s *State) archivePolicy() {
	if s.revision == 0 {
		return
	}
	kept := append(slices.Clone(s.revisions), s.currentRevision())
	s.revisions = kept[max(len(kept)-keptRevisions, 0):]
}

// Revisions returns the policies that were in force and are still known, oldest
// first, and last the one that is. They must not be changed.
func (s *State) Revisions() []RevisionRow {
	if s.revision == 0 {
		return nil
	}
	return append(slices.Clone(s.revisions), s.currentRevision())
}

// RevisionOf returns the policy of a revision, or of 0 the one in force: nothing
// before the first. It must not be changed.
func (s *State) RevisionOf(revision int64) (RevisionRow, *Error) {
	if revision == 0 || revision == s.revision {
		return s.currentRevision(), nil
	}
	for _, r := range s.revisions {
		if r.Revision == revision {
			return r, nil
		}
	}
	return RevisionRow{}, &Error{
		Reason: RevisionNotFound, Field: "revision", Message: "no policy of that revision is kept",
		Meta: []string{"revision", strconv.FormatInt(revision, 10)},
	}
}
