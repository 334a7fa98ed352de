package admission

import "github.com/admitd/admit/admission/internal/occupancy"

// This file has the rules for full tables below level 3.

// legacyTableLimit has no overflow: a full table refuses every tenant.
func legacyTableLimit(rows int64) occupancy.Limit { return occupancy.Limit{Rows: rows} }
