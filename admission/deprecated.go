package admission

// Picture is the former name of View.
//
// Deprecated: Use View.
type Picture = View

// Picture is the former name of View.
//
// Deprecated: Use View.
func (s *State) Picture(at Instant, w Wall, pool string) (*View, *Error) { return s.View(at, w, pool) }

// DemandRow is the former name of FlowRow.
//
// Deprecated: Use FlowRow.
type DemandRow = FlowRow

// SeatRow is the former name of QueueStateRow.
//
// Deprecated: Use QueueStateRow.
type SeatRow = QueueStateRow

// EntryRow is the former name of DueEntryRow.
//
// Deprecated: Use DueEntryRow.
type EntryRow = DueEntryRow

// ShareSource is the former name of ConfigSource.
//
// Deprecated: Use ConfigSource.
type ShareSource = ConfigSource

// ShareState is the former name of TenantState.
//
// Deprecated: Use TenantState.
type ShareState = TenantState
