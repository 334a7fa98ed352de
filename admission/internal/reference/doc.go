// Package reference tests package admission against a reference model. The naive*
// files implement the same rules with plain lists and none of the engine's code. The
// agree* files give both the same log entries and compare their results and state.
//
// The model does not cover these, and the generators leave them out: real calendars and
// time zones, quotas in a history that begins at level 1, costs above 2^32 and the rebasing
// of tags, more overdue entries than one log entry buries, and pools of more than five
// slots. Nor does it say when a waiter is woken after the wall clock has jumped forward
// within a window.
package reference
