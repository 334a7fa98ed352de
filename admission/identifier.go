package admission

import (
	"sort"
	"strings"
	"unicode/utf8"
)

// IDPunctuation is what an identifier may contain besides letters and digits.
const IDPunctuation = "._:/-@+|="

// IDRule describes a valid identifier, for error messages.
const IDRule = "1 to 128 bytes of letters, digits and " + IDPunctuation

// ValidID reports whether s is a valid tenant, key, route or group at the latest feature level.
func ValidID(s string) bool {
	return s != "" && len(s) <= maxIDLength && !strings.ContainsFunc(s, func(r rune) bool { return !IsIDRune(r) })
}

// IsIDRune reports whether an identifier may contain r at the latest feature level.
func IsIDRune(r rune) bool {
	if 0 <= r && r < utf8.RuneSelf {
		return isNameByte(byte(r)) || strings.ContainsRune(IDPunctuation, r)
	}
	i := sort.Search(len(idRanges), func(i int) bool { return r <= idRanges[i][1] })
	return i < len(idRanges) && r >= idRanges[i][0]
}

// basicID is the rule for identifiers at level 1, and for categories and Envoy tenant
// templates at every level.
func basicID(s string) bool {
	return len(s) > 0 && len(s) <= maxIDLength && every(s, func(b byte) bool {
		return isNameByte(b) || b == ':' || b == '/'
	})
}

// extendedID returns the first identifier in op that is valid only from level 2 on, and
// its field. Both are empty if there is none.
func extendedID(op Op) (field, id string) {
	check := func(name, value string) {
		if id == "" && !basicID(value) && ValidID(value) {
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
