package tenant

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxListedBudgets is the limit of one ListBudgets call.
const maxListedBudgets = 1000

// keyNames translates the names that "admitctl budgets" prints for one tenant's keys, such as user=ann, to their values.
//
// It cannot just cut the prefix, since a value can begin with it: the key cn may have the value cn=ann. So it translates
// a name only if "budgets" lists it, and lists no key with that very value.
type keyNames struct {
	client       *client.Client
	pool, tenant string
}

// value returns any other name as it was typed, also if the caller may not list budgets.
func (k keyNames) value(ctx context.Context, bucket, typed string) string {
	if !strings.Contains(typed, "=") {
		return typed
	}
	list, err := k.client.Usage().ListBudgets(ctx, &admitv1.ListBudgetsRequest{Pool: k.pool, Tenant: k.tenant, IncludeKeys: true, Limit: maxListedBudgets})
	if err != nil {
		return typed
	}
	value := typed
	for _, b := range list.GetKeyBudgets() {
		switch {
		case b.GetBucket() != bucket:
		case b.GetKeyValue() == typed:
			return typed
		case cli.KeyName(b) == typed:
			value = b.GetKeyValue()
		}
	}
	return value
}

// setting translates the key in BUCKET/KEY.
func (k keyNames) setting(ctx context.Context, name string) string {
	bucket, key, hasKey := strings.Cut(name, "/")
	if !hasKey {
		return name
	}
	return bucket + "/" + k.value(ctx, bucket, key)
}

// renameBuckets translates the keys in a tenant's settings.
func (k keyNames) renameBuckets(ctx context.Context, t *admitv1.Tenant) {
	for _, typed := range slices.Sorted(maps.Keys(t.GetBuckets())) {
		if name := k.setting(ctx, typed); t.Buckets[name] == nil {
			t.Buckets[name] = t.Buckets[typed]
			delete(t.Buckets, typed)
		}
	}
}

// renameCleared translates the keys in an update's Clear, except those that the tenant's override has as typed.
func (k keyNames) renameCleared(ctx context.Context, fields []string) {
	for i, field := range fields {
		typed := strings.TrimPrefix(field, "buckets.")
		name := k.setting(ctx, typed)
		if name == typed {
			continue
		}
		now, err := k.client.Status().GetTenant(ctx, &admitv1.GetTenantRequest{Pool: k.pool, Tenant: k.tenant})
		if err == nil && now.GetTenant().GetOwn().GetBuckets()[typed] == nil {
			fields[i] = "buckets." + name
		}
	}
}
