package admission

import "github.com/admitd/admit/admission/internal/ident"

// IDPunctuation is what an identifier may contain besides letters and digits.
const IDPunctuation = ident.Punctuation

// IDRule describes a valid identifier, for error messages.
const IDRule = ident.Rule

// ValidID reports whether s is a valid tenant, key, route or group at the latest feature level.
func ValidID(s string) bool { return ident.Valid(s) }

// IsIDRune reports whether an identifier may contain r at the latest feature level.
func IsIDRune(r rune) bool { return ident.ValidRune(r) }

// extendedID returns the first identifier in op that is valid only from level 2 on, and
// its field. Both are empty if there is none.
func extendedID(op Op) (field, id string) {
	check := func(name, value string) {
		if id == "" && !ident.ValidBasic(value) && ident.Valid(value) {
			field, id = name, value
		}
	}
	switch op := op.(type) {
	case *Acquire:
		check("tenant", op.Tenant)
		check("lock_key", op.LockKey)
		check("dedupe_key", op.DedupeKey)
	case *ReportDemand:
		check("tenant", op.Tenant)
	case *NextDue:
		check("tenant", op.Tenant)
	case *LeaseShare:
		check("tenant", op.Tenant)
	case *Take:
		for i := range op.Parts {
			check("tenant", op.Parts[i].Tenant)
		}
	case *Schedule:
		for i := range op.Entries {
			e := &op.Entries[i]
			check("tenant", e.Tenant)
			check("key", e.Key)
			check("route", e.Route)
			check("group", e.Group)
		}
	case Unschedule:
		check("tenant", op.Tenant)
		check("key", op.Key)
	case *Redrive:
		check("tenant", op.Filter.Tenant)
		check("key_prefix", op.Filter.KeyPrefix)
	case *PurgeDead:
		check("tenant", op.Filter.Tenant)
		check("key_prefix", op.Filter.KeyPrefix)
	case Pause:
		check("tenant", op.Tenant)
		check("target", op.Name)
	case *PutTenants:
		for i := range op.Rows {
			check("tenant", op.Rows[i].Tenant.ID)
		}
	case ApplyPolicy:
		for i := range op.Policy.Pools {
			for _, override := range op.Policy.Pools[i].Overrides {
				check("tenant", override.ID)
			}
		}
	}
	return field, id
}
