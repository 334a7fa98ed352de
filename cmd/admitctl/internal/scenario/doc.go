// Package scenario runs scenario files. A file has a policy and tests. Each test is a list of steps: an operation
// (called a verb), its time and the expected result. Tests run directly on the engine in virtual time, so nothing
// sleeps, and skipping a day is as fast as skipping a second.
//
// Parsing is strict: an unknown verb, field or expectation is an error with its line
// and column.
package scenario
