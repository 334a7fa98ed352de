// Package reference tests package admission against a reference model. The naive*
// files implement the same rules with plain lists and none of the engine's code. The
// agree* files give both the same log entries and compare their results and state.
package reference
