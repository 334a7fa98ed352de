// Package failover sends a Go client's calls to the leader, and moves them off a node that has failed. The SDK and the
// sidecar share it.
//
// A client connects to each configured node, and to any that a response named as leader ([Nodes]). Calls go to the last
// known leader. If it is unreachable they go to the next node, since any node forwards to the leader. A node that is
// frozen or cut off keeps its connection open, so a [HealthChecker] finds it, and ends the calls that wait for it.
package failover
