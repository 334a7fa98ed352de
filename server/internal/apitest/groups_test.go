package apitest

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestPausedGroupsArePaged(t *testing.T) {
	h, _ := startWithPolicy(t)
	all := []string{"trial/a", "trial/" + strings.Repeat("b", 128), "acme/a", "acme/c", "globex/a"}
	for _, name := range all {
		tenant, group, _ := strings.Cut(name, "/")
		target := &admitv1.PauseRequest_Group{Group: &admitv1.GroupTarget{Tenant: tenant, Group: group}}
		if _, err := h.Policy.Pause(Soon(t), &admitv1.PauseRequest{Pool: "email", Target: target}); err != nil {
			t.Fatal(err)
		}
	}
	for tenant, want := range map[string][]string{"": all, "acme": all[2:4], "unknown": nil} {
		var got []string
		req := &admitv1.ListPausedGroupsRequest{Pool: "email", Tenant: tenant, PageSize: 1}
		for range len(all) + 1 {
			page, err := h.Due.ListPausedGroups(Soon(t), req)
			if err != nil {
				t.Fatal(err)
			}
			for _, g := range page.GetGroups() {
				got = append(got, g.GetTenant()+"/"+g.GetGroup())
			}
			if req.PageToken = page.GetNextPageToken(); req.PageToken == "" {
				break
			}
			other := &admitv1.ListPausedGroupsRequest{Pool: "email", Tenant: "globex", PageToken: req.PageToken}
			if _, err := h.Due.ListPausedGroups(Soon(t), other); status.Code(err) != codes.InvalidArgument {
				t.Errorf("a token of another filter: got %v", err)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("tenant %q: got %q, want %q", tenant, got, want)
		}
	}
}
