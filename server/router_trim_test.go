package server

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAFollowerTrimsAnOlderLeadersResponse(t *testing.T) {
	held := slices.Repeat([]*admitv1.HeldTenant{{Tenant: strings.Repeat("t", 300)}}, 16000)
	data, err := proto.Marshal(&admitv1.NextDueResponse{Claims: []*admitv1.Claim{{Key: "k"}}, Shedding: &admitv1.Shedding{Held: held}})
	if err != nil {
		t.Fatal(err)
	}
	got, err := trimForwarded(&admitv1.NextDueRequest{}, data)
	if resp, _ := got.(*admitv1.NextDueResponse); len(resp.GetClaims()) != 1 || proto.Size(resp) > 4<<20 {
		t.Errorf("got %d claims in %d bytes, %v", len(resp.GetClaims()), proto.Size(resp), err)
	}
}
