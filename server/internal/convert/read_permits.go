package convert

import (
	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// permitListing is a page of permits that was asked for.
type permitListing struct {
	Filter admission.PermitFilter
	After  admission.PermitPlace
	Size   int
}

func ReadListPermits(in *admitv1.ListPermitsRequest) (permitListing, error) {
	c := NewChecker()
	l := permitListing{
		Filter: admission.PermitFilter{
			Pool:   c.name("pool", in.GetPool()),
			Tenant: c.optional(c.identity, "tenant", in.GetTenant()),
		},
		Size: c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	l.After = c.permitPage("page_token", in.GetPageToken(), l.Filter)
	return l, c.Err()
}
