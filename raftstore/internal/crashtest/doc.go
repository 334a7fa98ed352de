// Package crashtest computes the states in which a crash can leave a directory. It
// records a real process with strace, so it sees every write and flush, those of
// libraries too, and the code under test needs no hooks.
package crashtest
