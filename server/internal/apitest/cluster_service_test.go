package apitest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestMembersAreShownAsTheStoreSeesThem(t *testing.T) {
	store := NewStore()
	store.members = []raftstore.Member{
		{NodeID: "n1", PeerAddr: "10.0.0.1:7421", GRPCAddr: "10.0.0.1:7420", Voter: true, Reachable: true, Applied: 7, Digest: new(uint64(11))},
		{NodeID: "n2", PeerAddr: "10.0.0.2:7421", Voter: true, Leader: true, LastContact: 3 * time.Second, Applied: 9},
		{NodeID: "n3", PeerAddr: "10.0.0.3:7421", LastContact: -1},
	}
	got, err := start(t, store).Cluster.ListMembers(Soon(t), &admitv1.ListMembersRequest{})
	want := &admitv1.ListMembersResponse{NodeId: "n1", LeaderId: "n2", FeatureLevel: uint32(admission.LatestLevel()), Members: []*admitv1.Member{
		{
			NodeId: "n1", PeerAddr: "10.0.0.1:7421", GrpcAddr: "10.0.0.1:7420", Voter: true, Reachable: true,
			LastContact: durationpb.New(0), AppliedIndex: 7, DecisionsDigest: new(uint64(11)),
		},
		{NodeId: "n2", PeerAddr: "10.0.0.2:7421", Voter: true, Leader: true, LastContact: durationpb.New(3 * time.Second), AppliedIndex: 9},
		{NodeId: "n3", PeerAddr: "10.0.0.3:7421"},
	}}
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("got  %v, %v\nwant %v", got, err, want)
	}
}

func TestChangesOfMembersReachTheStore(t *testing.T) {
	store := NewStore()
	h := start(t, store)
	ctx := Soon(t)
	change := func(refusal error) (failed []error) {
		store.refuse, store.changes = refusal, nil
		_, err := h.Cluster.Join(ctx, &admitv1.JoinRequest{PeerAddr: "[::1]:7421"})
		failed = append(failed, err)
		_, err = h.Cluster.Promote(ctx, &admitv1.PromoteRequest{NodeId: "n2"})
		failed = append(failed, err)
		_, err = h.Cluster.Remove(ctx, &admitv1.RemoveRequest{NodeId: "n3"})
		failed = append(failed, err)
		_, err = h.Cluster.Transfer(ctx, &admitv1.TransferRequest{})
		return append(failed, err)
	}
	for _, err := range change(nil) {
		if err != nil {
			t.Error(err)
		}
	}
	if want := []string{"join [::1]:7421", "promote n2", "remove n3", "transfer "}; !slices.Equal(store.changes, want) {
		t.Errorf("got %q, want %q", store.changes, want)
	}
	for _, err := range change(fmt.Errorf("%w: n9", raftstore.ErrUnknownMember)) {
		if got := tell(t, err); got.code != codes.NotFound || got.reason != "MEMBER_NOT_FOUND" || !strings.HasSuffix(got.text, ": n9") {
			t.Errorf("got %+v", got)
		}
	}
	// Nothing of a change can happen twice.
	for _, err := range change(raftstore.ErrOutcomeUnknown) {
		if got := tell(t, err); got.code != codes.Unavailable || got.reason != "OUTCOME_UNKNOWN" {
			t.Errorf("got %+v", got)
		}
	}
}

func TestMembersThatAreNone(t *testing.T) {
	store := NewStore()
	h := start(t, store)
	for _, addr := range []string{
		"", "10.0.0.1", "10.0.0.1:0", ":7421", "10.0.0.1:65536", "10.0.0.1:x", "a b:1", "a/b:1", strings.Repeat("x", 300) + ":1",
	} {
		_, err := h.Cluster.Join(Soon(t), &admitv1.JoinRequest{PeerAddr: addr})
		if got := tell(t, err); got.code != codes.InvalidArgument || got.fields != "peer_addr" {
			t.Errorf("%q: got %+v", addr, got)
		}
	}
	for _, id := range []string{"", "a b", strings.Repeat("x", 129)} {
		_, promote := h.Cluster.Promote(Soon(t), &admitv1.PromoteRequest{NodeId: id})
		_, remove := h.Cluster.Remove(Soon(t), &admitv1.RemoveRequest{NodeId: id})
		errs := []error{promote, remove}
		if id != "" {
			_, transfer := h.Cluster.Transfer(Soon(t), &admitv1.TransferRequest{NodeId: id})
			errs = append(errs, transfer)
		}
		for _, err := range errs {
			if got := tell(t, err); got.code != codes.InvalidArgument || got.fields != "node_id" {
				t.Errorf("%q: got %+v", id, got)
			}
		}
	}
	if len(store.changes) > 0 {
		t.Errorf("the store was asked to %q", store.changes)
	}
}

func TestAFollowerListsTheLeadersMembersOrMarksItsOwn(t *testing.T) {
	for _, c := range []struct {
		leads, knowsPromotion bool
		want                  string
	}{
		{true, true, `n2 true "n1": n1 true 7, n2 true 0, added false 0,`},
		{false, true, `n2 false "": n1 true 7, n2 true 0, removed true 0,`},
		{true, false, `n2 false "": n1 true 7, n2 false 0, removed true 0,`},
	} {
		lead, follow := NewStore(), NewStore()
		lead.members = []raftstore.Member{{NodeID: "n1", Voter: true, Leader: c.leads}, {NodeID: "n2", Voter: true}, {NodeID: "added"}}
		follow.members = []raftstore.Member{{NodeID: "n1", Voter: true, Leader: true, Applied: 7}, {NodeID: "n2", Voter: c.knowsPromotion}, {NodeID: "removed", Voter: true}}
		follow.nodeID = "n2"
		follow.leader = raftstore.Leader{NodeID: "n1", GRPCAddr: Listening(t, startWith(t, lead, inPlain, insecure.NewCredentials()).server)}
		resp, err := startWith(t, follow, inPlain, insecure.NewCredentials()).Cluster.ListMembers(Soon(t), &admitv1.ListMembersRequest{})
		got := fmt.Sprintf("%s %t %q:", resp.GetNodeId(), resp.GetFromLeader(), resp.GetLeaderId())
		for _, m := range resp.GetMembers() {
			got += fmt.Sprintf(" %s %t %d,", m.GetNodeId(), m.GetVoter(), m.GetAppliedIndex())
		}
		if err != nil || got != c.want {
			t.Errorf("got %s, %v; want %s", got, err, c.want)
		}
	}
}
