package node

import (
	"context"
	"time"

	"github.com/admitd/admit/raftstore"
)

// servedStore is the store that the gRPC server uses. A new cluster elects its leader before it
// applies the first policy. In between, servedStore returns ErrNoQuorum, which callers retry,
// instead of POOL_NOT_FOUND, which they do not.
type servedStore struct {
	*raftstore.Store
	node *Node
}

func (s servedStore) awaitsFirstPolicy() bool {
	if s.node.started.Load() {
		return false
	}
	if leader := s.Leader().NodeID; leader != "" && leader != s.NodeID() {
		return false // another node leads, so the call is forwarded to it
	}
	_, revision := s.node.Policy()
	return revision == 0
}

// Do implements server.Decider.
func (s servedStore) Do(ctx context.Context, reqs ...raftstore.Request) ([]raftstore.Answer, error) {
	if s.awaitsFirstPolicy() {
		return nil, raftstore.ErrNoQuorum
	}
	return s.Store.Do(ctx, reqs...)
}

// NextDue implements server.Decider.
func (s servedStore) NextDue(ctx context.Context, req raftstore.Request, maxWait time.Duration) (raftstore.Answer, error) {
	if s.awaitsFirstPolicy() {
		return raftstore.Answer{}, raftstore.ErrNoQuorum
	}
	return s.Store.NextDue(ctx, req, maxWait)
}

// Submit implements server.Decider.
func (s servedStore) Submit(ctx context.Context, subs ...*raftstore.Submission) {
	if s.awaitsFirstPolicy() {
		for _, sub := range subs {
			sub.Done(raftstore.Answer{}, raftstore.ErrNoQuorum)
		}
		return
	}
	s.Store.Submit(ctx, subs...)
}

// ReadPoint implements server.Replica.
func (s servedStore) ReadPoint(ctx context.Context) (raftstore.ReadPoint, error) {
	if s.awaitsFirstPolicy() {
		return raftstore.ReadPoint{}, raftstore.ErrNoQuorum
	}
	return s.Store.ReadPoint(ctx)
}
