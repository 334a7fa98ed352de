// Package nextrun lets "admitctl work" give a finished job's next run as a delay, which the node counts from its own
// time. The SDK's SetNextRun takes only a time.
package nextrun

import "time"

// After is the error that a handler returns for a job that is DONE, and is due again after this delay.
type After time.Duration

// Error implements the error interface.
func (a After) Error() string { return "done; runs again in " + time.Duration(a).String() }
