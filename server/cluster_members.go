package server

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
)

// ListMembers returns the leader's membership, with each member's health as this node and the leader see it.
//
// A follower's own copy can lag behind a change that has already returned, and a removed node may
// never learn of its removal. That copy is still returned if no leader responds, because operators
// need it most in an outage. Its leader_id is then cleared, since no leader confirmed it.
func (s *clusterService) ListMembers(ctx context.Context, _ *admitv1.ListMembersRequest) (*admitv1.ListMembersResponse, error) {
	router := s.reads.router
	for arrived := time.Now(); ; {
		resp, err := s.listMembersOnce(ctx)
		if err != nil || resp.GetFromLeader() || resp.GetLeaderId() == "" || router.forwarder == nil {
			return resp, err
		}
		retry := router.holder.wait(ctx, nil, arrived, raftstore.ErrNoQuorum) // leadership may be changing
		if !retry {
			resp.LeaderId = ""
			return resp, nil
		}
	}
}

func (s *clusterService) listMembersOnce(ctx context.Context) (*admitv1.ListMembersResponse, error) {
	// Fetch the leader's list while this node probes the members. Each of the two waits an election timeout for a
	// member that does not respond, and those waits should overlap.
	fetched := make(chan *admitv1.ListMembersResponse, 1)
	go func() { fetched <- s.reads.router.fetchLeaderMembers(ctx) }()
	members, err := s.members.Members(ctx)
	fromLeader := <-fetched
	if err != nil {
		return nil, err
	}
	resp := convert.WriteMembers(s.members.NodeID(), s.members.FeatureLevel(), members)
	resp.FromLeader = resp.GetLeaderId() == resp.GetNodeId() && s.members.Age() == 0
	if fromLeader != nil && knowsAllVoters(members, fromLeader) {
		adoptMembership(resp, fromLeader)
	}
	return resp, nil
}

// fetchLeaderMembers returns nil unless another node responds as the leader.
func (r *router) fetchLeaderMembers(ctx context.Context) *admitv1.ListMembersResponse {
	known := r.store.Leader()
	leader, elsewhere := r.forwardTarget(ctx, &raftstore.NotLeaderError{LeaderAddr: known.GRPCAddr, LeaderID: known.NodeID})
	if !elsewhere || known.NodeID == r.store.NodeID() {
		return nil
	}
	// Allow two election timeouts: the leader may spend one probing the members.
	ctx, cancel := context.WithTimeout(ctx, 2*max(r.electionTimeout, time.Second))
	defer cancel()
	data, err := r.forward(ctx, leader, admitv1.ClusterService_ListMembers_FullMethodName, &admitv1.ListMembersRequest{}, nil)
	if err != nil {
		return nil
	}
	resp := &admitv1.ListMembersResponse{}
	err = proto.Unmarshal(data, resp)
	if err != nil || resp.GetLeaderId() != resp.GetNodeId() {
		return nil
	}
	return resp
}

// knowsAllVoters reports whether every voter in the leader's list is also a voter in this node's. If not, this
// node has yet to learn of a new voter and would not vote for it. The caller then keeps this node's own list,
// because the leader's would suggest that another node can safely be restarted.
func knowsAllVoters(own []raftstore.Member, leader *admitv1.ListMembersResponse) bool {
	for _, m := range leader.GetMembers() {
		if m.GetVoter() && !slices.ContainsFunc(own, func(o raftstore.Member) bool { return o.Voter && o.NodeID == m.GetNodeId() }) {
			return false
		}
	}
	return true
}

// adoptMembership gives own the leader's members and roles. It keeps the results of this
// node's probes. A member is
// ready only if the leader also finds it so.
func adoptMembership(own, leader *admitv1.ListMembersResponse) {
	probed := own.GetMembers()
	own.Members, own.LeaderId, own.FromLeader = leader.GetMembers(), leader.GetLeaderId(), true
	for i, m := range own.GetMembers() {
		if at := slices.IndexFunc(probed, func(p *admitv1.Member) bool { return p.GetNodeId() == m.GetNodeId() }); at >= 0 {
			probed[at].Voter, probed[at].Leader = m.GetVoter(), m.GetLeader()
			if probed[at].GetReachable() && (m.GetNotReady() || !m.GetReachable()) {
				probed[at].NotReady = true
			}
			own.Members[i] = probed[at]
		}
	}
}
