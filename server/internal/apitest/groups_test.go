package apitest

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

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

func TestGroupsArePaged(t *testing.T) {
	h, _ := startWithPolicy(t)
	jobs := []*admitv1.EntrySpec{
		{Tenant: "acme", Key: "1", Group: "june"}, {Tenant: "acme", Key: "2", Group: "june"}, {Tenant: "acme", Key: "3", Group: "july"},
		{Tenant: "globex", Key: "1", Group: "may"},
	}
	if _, err := h.Due.Schedule(Soon(t), &admitv1.ScheduleRequest{Pool: "email", Entries: jobs}); err != nil {
		t.Fatal(err)
	}
	req := &admitv1.ListGroupsRequest{Pool: "email", Tenant: "acme", PageSize: 1}
	for i, want := range []*admitv1.Group{{Name: "july", Queued: 1}, {Name: "june", Queued: 2}} {
		page, err := h.Due.ListGroups(Soon(t), req)
		if err != nil || len(page.GetGroups()) != 1 || !proto.Equal(page.GetGroups()[0], want) || (page.GetNextPageToken() == "") != (i == 1) {
			t.Fatalf("page %d: got %v, %v, want %v", i, page, err, want)
		}
		req.PageToken = cmp.Or(page.GetNextPageToken(), req.GetPageToken())
	}
	for name, bad := range map[string]*admitv1.ListGroupsRequest{
		"another tenant's token": {Pool: "email", Tenant: "globex", PageToken: req.GetPageToken()}, "no tenant": {Pool: "email"},
	} {
		if _, err := h.Due.ListGroups(Soon(t), bad); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: got %v", name, err)
		}
	}

	page, err := h.Due.ListEntries(Soon(t), &admitv1.ListEntriesRequest{Pool: "email", Group: "july"})
	if err != nil || len(page.GetEntries()) != 1 || page.GetEntries()[0].GetKey() != "3" {
		t.Errorf("the jobs of july: got %v, %v", page, err)
	}
}
