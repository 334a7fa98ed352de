// Package reference tests package admission against a reference model. The naive*
// files implement the same rules with plain lists and none of the engine's code. The
// agree* files give both the same log entries and compare their results and state.
//
// The model does not cover these, and TestAgree's histories leave them out: the locks, keys and order
// of due entries (the laws and TestEntryKeysInAnyHistory have them), events, policy
// validation, real calendars and time zones, a clock that steps back by
// more than a window or jumps by five minutes, feature levels below the latest, costs
// of 0 (except by meter) or above 2^32 and the rebasing of tags, sliding buckets with charges at more than 65 instants
// of one period, more overdue entries than one log entry dead-letters,
// pools of more than five slots, and a wall clock that steps back while entries wait for a
// full batch. Nor does it say when a waiter is woken after the wall clock has jumped forward
// within a window. It has none of the budgets that spread parking, waking and moving work over
// several log entries, and no limit on the meters whose zero costs get tracks.
//
// Two things are remembered rather than worked out, because the engine's results depend on their
// history: when a tenant's set-asides in its own buckets were last looked at (naive_own_test.go), and
// the sizes by which entries are parked together (naive_park_test.go).
package reference
