package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
)

// And one whose caller has left ends like any other.
func TestALostReaderIsNoRiddle(t *testing.T) {
	p := startPair(t, inPlain)
	p.lead.Park = make(chan struct{})
	ctx, cancel := context.WithCancel(apitest.Soon(t))
	go func() { <-p.lead.Park; cancel() }()
	_, err := p.server.router.readPoint(ctx, &raftstore.NotLeaderError{LeaderAddr: p.addr})
	if got := status.Code(statusError(err, true)); got != codes.Canceled {
		t.Errorf("got %v for %v", got, err)
	}
}
