// Package raftstore makes the admission engine's decisions durable. It applies a
// replicated log to an [admission.State], and responds to a caller once its log entry is
// durable and applied. A store runs as a single node or, with [Config.Cluster], as a
// member of a cluster whose leader decides.
//
// # Guarantees
//
// Whatever crashes, a decision returned in an [Answer] is never lost and never made
// twice. Every error except [ErrOutcomeUnknown] means that nothing was done. Cluster time
// never goes back and never runs ahead of real time, with one exception: after all nodes
// were down, the length of the outage is taken from the wall clocks. A test can also move it with [Store.Advance].
//
// # The path of a call
//
// [Store.Do] encodes the operations in the caller's goroutine and queues them. One
// proposer goroutine timestamps the queued operations and submits them to Raft as one log
// entry, with only one in flight at a time. Raft writes the log entry, and the fsm
// decodes it, applies it and responds to the callers at once. None of this takes a
// goroutine or timer per operation.
//
// Some calls never reach the log. One kind is an Acquire, Take or LeaseShare that the state refuses, either on
// arrival or after the log entry that used up what it asks for. Another is a poll that finds no work
// ([Store.NextDue]), which waits in memory.
//
// # Members
//
// Members communicate on a dedicated port (package peer). A node without data joins an
// existing cluster, or bootstraps one with other nodes; see member_bootstrap.go. It
// becomes a voter once it has caught up. It stays a member until an operator removes it
// or a new node with its certificate name replaces it.
//
// # The caller's responsibilities
//
// When [Store.Failed] is closed, the store cannot continue: for example, a write failed
// or hung, or the log holds data that this version cannot read. The caller must then
// report the error and exit; this package ends the process only by a panic. Only one process may
// use a data directory at a time, and a second gets [ErrInUse].
//
// # Files
//
// A file's name begins with its topic:
//
//   - store: opening, settings, errors and metrics.
//   - write: a call from [Store.Do] through the queues and the proposer to its answer.
//   - poll: long polls. read: linearizable reads and views of the state.
//   - fsm: applying entries, and checking their results against digests.
//   - leader: terms, the leader lease, failover and transfer.
//   - member: bootstrap, discovery, joining, removal and feature level upgrades.
//   - time: the leaderless gap and calendar boundaries. snapshot: when to take one.
//   - recover: backup, restore and offline recovery.
//   - raft: adapters for the Raft library's logger and transport.
//   - cluster: the test cluster, and tests of faults across nodes.
//
// Package internal/format encodes commands and snapshots, and internal/disk stores them.
// DESIGN.md, in this directory, explains the design.
package raftstore
