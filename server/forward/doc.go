// Package forward carries calls from a follower to the leader, in one hop, and the
// responses back. It treats requests and responses as opaque bytes.
//
// All of a node's calls share one stream. The leader pays for one HTTP/2 stream per
// node instead of one per caller, and calls that are ready at the same time share a
// message. Each call keeps its deadline, and is cancelled at the leader when its
// caller leaves. If the stream breaks, all calls on it fail.
//
// Errors say whether a call can have had effect. After ErrNotSent it had none: it
// never left this node, or the leader closed the stream cleanly without starting
// it. After ErrLost the outcome is unknown. This package never sends a call twice.
//
// receiver.go is the leader's side, and the other files are the follower's. Every
// goroutine belongs to a Forwarder, whose Close waits for it, or to the handler of a
// stream.
package forward
