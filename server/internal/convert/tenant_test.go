package convert

import (
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestTenantFieldsAreRead(t *testing.T) {
	if op, err := ReadRelease(&admitv1.ReleaseRequest{Token: goodToken, TenantOnly: true}); err != nil || !op.TenantOnly {
		t.Errorf("Release: got %+v, %v", op, err)
	}
	for tenant, valid := range map[string]bool{"acme": true, "": true, "a b": false} {
		top, _, err := ReadTopShed(&admitv1.TopShedRequest{Pool: "p", Tenant: tenant})
		if (err == nil) != valid || valid && top.Filter.Tenant != tenant {
			t.Errorf("TopShed for %q: got %+v, %v", tenant, top, err)
		}
		watch, _, err := ReadWatchShedding(&admitv1.WatchSheddingRequest{Pool: "p", Tenant: tenant})
		if (err == nil) != valid || valid && watch.Tenant != tenant {
			t.Errorf("WatchShedding for %q: got %+v, %v", tenant, watch, err)
		}
	}
}
