package convert

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func WriteMembers(self string, level admission.FeatureLevel, members []raftstore.Member) *admitv1.ListMembersResponse {
	out := &admitv1.ListMembersResponse{NodeId: self, FeatureLevel: uint32(level)}
	for _, m := range members {
		out.Members = append(out.Members, writeMember(m))
		out.UpgradePending = out.UpgradePending || m.MaxLevel > level
		if m.Leader {
			out.LeaderId = m.NodeID
		}
	}
	return out
}

func writeMember(m raftstore.Member) *admitv1.Member {
	out := &admitv1.Member{
		NodeId:       m.NodeID,
		PeerAddr:     m.PeerAddr,
		GrpcAddr:     m.GRPCAddr,
		Voter:        m.Voter,
		Leader:       m.Leader,
		Reachable:    m.Reachable,
		AppliedIndex: m.Applied,

		DecisionsDigest: m.Digest,
		MaxFeatureLevel: uint32(m.MaxLevel),
		NotReady:        m.NotReady,
	}
	if m.ClockSkew != 0 {
		out.ClockSkew = durationpb.New(m.ClockSkew)
	}
	if m.LastContact >= 0 {
		out.LastContact = durationpb.New(m.LastContact)
	}
	return out
}
