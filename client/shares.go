package client

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/admitd/admit/internal/outage"
	"github.com/admitd/admit/internal/rpc/healthwatch"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// WithShares makes the client lease tokens of the buckets that have `share` in the policy, and
// grant RateOnly work from them in process, without a call. Leased tokens are deducted from the
// bucket, so the limit holds even if the process is killed. In an outage the client spends what it
// holds, and then follows the bucket's on_loss. [Client.Close] returns the unspent tokens.
//
// Work always goes to the cluster if it has Settle without ReleaseOptional, or any of RequestID,
// Backlog, TTL, MaxHold, IssuedAt, LockKey, DedupeKey, Costs, Keys, RatePercent, CostIfLost and
// CostsIfLost. The Limits of a local grant are estimates, and its Shedding is shared with other
// grants: do not modify it. The client must be connected to nodes, not to a sidecar.
func WithShares() Option {
	return func(c *config) { c.shares = true }
}

// returnWithin bounds how long Close tries to return leased tokens.
const returnWithin = 2 * time.Second

// shares is the client's cache of leased tokens, with the health watch that tells it about outages.
type shares struct {
	*share.Cache
	health *healthwatch.Watcher
}

func newShares(conn grpc.ClientConnInterface, life *outage.Monitor) *shares {
	health := healthwatch.Start(conn, func(bool) {})
	return &shares{health: health, Cache: share.New(conn, share.Options{
		MaxKeys: share.DefaultMaxKeys, Node: &admitv1.NodeShare{Id: share.NewNodeID(), Owned: 1, Total: 1},
		Serving: health.Serving, Life: life, Log: slog.Default(),
	})}
}

// spend grants work from the leased tokens, if it is eligible and they suffice. It builds no
// decision, which would cost several times as much as the grant.
func (s *shares) spend(w *Work) bool {
	var req admitv1.AcquireRequest
	w.fill(&req)
	return w.RequestID == "" && share.Eligible(&req) && s.Spend(&req)
}

func (s *shares) close() {
	ctx, cancel := context.WithTimeout(context.Background(), returnWithin)
	defer cancel()
	s.Close(ctx)
	s.health.Close()
}
