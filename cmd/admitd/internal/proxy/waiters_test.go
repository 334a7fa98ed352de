package proxy

import (
	"testing"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestACallYieldsOnlyWhatAWaiterLacks(t *testing.T) {
	const pool, tenant = admitv1.Limit_SCOPE_POOL, admitv1.Limit_SCOPE_TENANT
	buckets := []*admitv1.Bucket{{Name: "rate"}, {Name: "calls", Concurrent: true}, {Name: "others", Concurrent: true, Categories: []string{"other"}}}
	for _, c := range []struct {
		waiter, limit string
		scope         admitv1.Limit_Scope
		want          bool
	}{
		{"b", "max_active", pool, true}, {"b", "max_active", tenant, false}, {"a", "max_active", tenant, true},
		{"b", "calls", pool, true}, {"b", "calls", tenant, false}, {"a", "others", pool, false}, {"a", "rate", pool, false},
	} {
		s := shortage{&client.Work{Tenant: c.waiter}, &admitv1.Limit{Name: c.limit, Scope: c.scope, Capacity: 1, Used: 1, Asked: 1}}
		if s.easedBy(&client.Work{Tenant: "a"}, buckets) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
