// Package peer is how the members of a cluster talk to each other: on a port of
// its own, over mutual TLS 1.3, and not a byte without it.
//
// # A connection
//
// The dialer first sends its identity, its cluster, the target node and the connection's purpose
// ([Hello]). The listener responds with its own details or a reason for refusing ([Welcome]). Each
// checks the other's ID against its certificate, so that no node can replace another, in
// particular one that returns to an old address with an empty disk. The connection then carries
// Raft traffic, or one [Request] and its [Reply].
//
// # What it guards against
//
// Raft's decoder knows no limits, so only members get as far as that. What comes
// before is bounded in size and time. A member that stops in the middle of a
// request is cut off: raft itself would wait for ever for the rest of a snapshot.
// [Transport] keeps raft's own transport from two more of its faults.
package peer
