package convert

import (
	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// ProgressListing is a request for one group of a tenant, or for a page of them.
type ProgressListing struct {
	Pool, Tenant, Group, After string
	Size                       int
}

func ReadListGroups(in *admitv1.ListGroupsRequest) (ProgressListing, error) {
	c := NewChecker()
	l := ProgressListing{
		Pool: c.name("pool", in.GetPool()), Tenant: c.tenant("tenant", in.GetTenant()), Group: c.optional(c.label, "group", in.GetGroup()),
		Size: c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	if token := in.GetPageToken(); token != "" {
		after, ok := openPage(progressKind, l.scope(), token)
		if !ok {
			c.Fail("page_token", invalidPage)
		}
		l.After = string(after)
	}
	return l, c.Err()
}

func (l ProgressListing) scope() []byte { return []byte(l.Pool + "\x00" + l.Tenant + "\x00" + l.Group) }

// WriteGroups builds a page of up to l.Size groups. An extra row means that another page follows.
func WriteGroups(index uint64, l ProgressListing, rows []admission.GroupProgress) *admitv1.ListGroupsResponse {
	out := &admitv1.ListGroupsResponse{LogIndex: index}
	if len(rows) > l.Size {
		rows = rows[:l.Size]
		out.NextPageToken = sealPage(progressKind, l.scope(), []byte(rows[l.Size-1].Name))
	}
	for _, g := range rows {
		out.Groups = append(out.Groups, &admitv1.Group{Name: g.Name, Queued: g.Queued, Running: g.Running, Dead: g.Dead, Paused: g.Paused})
	}
	return out
}

// GroupListing is a request for a page of paused groups.
type GroupListing struct {
	Filter admission.GroupFilter
	After  admission.GroupPlace
	Size   int
}

func ReadListPausedGroups(in *admitv1.ListPausedGroupsRequest) (GroupListing, error) {
	c := NewChecker()
	l := GroupListing{
		Filter: admission.GroupFilter{
			Pool: c.name("pool", in.GetPool()), Tenant: c.optional(c.tenant, "tenant", in.GetTenant()), SkipEmpty: in.GetSkipEmpty(),
		},
		Size: c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	l.After = c.groupPage("page_token", in.GetPageToken(), l.Filter)
	return l, c.Err()
}

// WritePausedGroups builds a page of up to l.Size groups. The caller fetches one extra row, whose presence means
// that another page follows.
func WritePausedGroups(index uint64, l GroupListing, rows []admission.PausedGroup) *admitv1.ListPausedGroupsResponse {
	out := &admitv1.ListPausedGroupsResponse{LogIndex: index}
	if len(rows) > l.Size {
		rows = rows[:l.Size]
		out.NextPageToken = groupToken(l.Filter, rows[l.Size-1].Place)
	}
	out.Groups = writeGroups(rows)
	return out
}

func writeGroups(rows []admission.PausedGroup) (out []*admitv1.PausedGroup) {
	for _, g := range rows {
		out = append(out, &admitv1.PausedGroup{Tenant: g.Tenant, Group: g.Group, Queued: g.Queued})
	}
	return out
}
