package convert

import (
	"math"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// permitListing is a validated request for a page of permits.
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
			Tenant: c.optional(c.tenant, "tenant", in.GetTenant()),
		},
		Size: c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	l.After = c.permitPage("page_token", in.GetPageToken(), l.Filter)
	return l, c.Err()
}

// ReadRevoke requires exactly one target, so that an empty worker ID cannot select every anonymous worker.
func ReadRevoke(in *admitv1.RevokePermitsRequest) (*admission.Revoke, error) {
	c := NewChecker()
	op := &admission.Revoke{Pool: c.name("pool", in.GetPool()), WorkerID: c.text("worker_id", in.GetWorkerId(), maxLabelBytes)}
	if _, byFence := in.GetTarget().(*admitv1.RevokePermitsRequest_Fence); byFence {
		op.Fence = c.Between("fence", in.GetFence(), 1, math.MaxInt64)
	} else if in.GetWorkerId() == "" {
		c.Fail("target", "is required; set fence or worker_id")
	}
	return op, c.Err()
}
