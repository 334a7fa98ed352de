package server

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
)

// Membership is the cluster's members and the changes of them. The changes block
// until they hold.
type Membership interface {
	// NodeID is that of this node.
	NodeID() string
	// Members returns the members, by id. It asks them first how they are.
	Members(ctx context.Context) ([]raftstore.Member, error)
	// Join takes in the node that listens for members at an address.
	Join(ctx context.Context, peerAddr string) error
	// Promote gives a member a vote.
	Promote(ctx context.Context, nodeID string) error
	// Remove takes a member out.
	Remove(ctx context.Context, nodeID string) error
	// Transfer hands the lead to a member, or to any with an empty id.
	Transfer(ctx context.Context, nodeID string) error
}

type clusterService struct {
	admitv1.UnsafeClusterServiceServer
	members Store
	reads   reads
	level   func() admission.FeatureLevel
	log     *slog.Logger
	// backups counts those in flight.
	backups atomic.Int32
}

// featureLevelOf returns the store's FeatureLevel method. It is optional, so that Store stays compatible.
func featureLevelOf(store Store) func() admission.FeatureLevel {
	if s, ok := store.(interface{ FeatureLevel() admission.FeatureLevel }); ok {
		return s.FeatureLevel
	}
	return func() (level admission.FeatureLevel) {
		store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { level = st.FeatureLevel() })
		return level
	}
}

func (s *clusterService) Upgrade(ctx context.Context, _ *admitv1.UpgradeRequest) (*admitv1.UpgradeResponse, error) {
	answers, err := s.members.Do(ctx, raftstore.Request{Op: admission.Upgrade{Level: admission.LatestLevel()}})
	if err != nil {
		return nil, err
	}
	res, err := result[*admission.UpgradeResult](answers[0])
	if err != nil {
		return nil, err
	}
	return &admitv1.UpgradeResponse{PreviousFeatureLevel: uint32(res.From), FeatureLevel: uint32(res.To)}, nil
}

func (s *clusterService) Join(ctx context.Context, in *admitv1.JoinRequest) (*admitv1.JoinResponse, error) {
	addr, err := convert.ReadJoin(in)
	if err != nil {
		return nil, err
	}
	return &admitv1.JoinResponse{}, s.change(ctx, "added a member", addr, s.members.Join)
}

func (s *clusterService) Promote(ctx context.Context, in *admitv1.PromoteRequest) (*admitv1.PromoteResponse, error) {
	id, err := convert.ReadMember(in)
	if err != nil {
		return nil, err
	}
	return &admitv1.PromoteResponse{}, s.change(ctx, "promoted a member to voter", id, s.members.Promote)
}

func (s *clusterService) Remove(ctx context.Context, in *admitv1.RemoveRequest) (*admitv1.RemoveResponse, error) {
	id, err := convert.ReadMember(in)
	if err != nil {
		return nil, err
	}
	return &admitv1.RemoveResponse{}, s.change(ctx, "removed a member", id, s.members.Remove)
}

func (s *clusterService) Transfer(ctx context.Context, in *admitv1.TransferRequest) (*admitv1.TransferResponse, error) {
	id, err := convert.ReadTransfer(in)
	if err != nil {
		return nil, err
	}
	return &admitv1.TransferResponse{}, s.change(ctx, "transferred leadership", id, s.members.Transfer)
}

// change makes a change and logs it.
func (s *clusterService) change(ctx context.Context, done, member string, make func(context.Context, string) error) error {
	if err := make(ctx, member); err != nil {
		return err
	}
	s.log.InfoContext(ctx, done, "member", member)
	return nil
}
