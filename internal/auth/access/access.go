// Package access defines the roles and scopes of a credential.
package access

import (
	"errors"
	"fmt"
	"slices"
)

// Role selects the RPCs that a credential may call.
type Role string

// The roles. docs/operate/security.md lists the RPCs of each.
const (
	Worker     Role = "worker"
	Dispatcher Role = "dispatcher"
	Billing    Role = "billing"
	Producer   Role = "producer"
	Operator   Role = "operator"
	Reader     Role = "reader"
	Metrics    Role = "metrics"
	Admin      Role = "admin"
)

// Roles returns all roles.
func Roles() []Role {
	return []Role{Worker, Dispatcher, Billing, Producer, Reader, Operator, Metrics, Admin}
}

// RoleNames lists the roles for a message.
const RoleNames = "worker, dispatcher, billing, producer, reader, operator, metrics or admin"

// Scope is a list of allowed names. An empty one allows every name.
type Scope []string

// Allows reports whether name is in scope.
func (s Scope) Allows(name string) bool { return len(s) == 0 || slices.Contains(s, name) }

// Permissions are the role and scopes of a credential. A nil *Permissions is a credential without a
// role, which is an administrator.
type Permissions struct {
	Role                       Role
	Pools, Tenants, Categories Scope
	// PoolFeedback lets a worker's releases pause and drain POOL buckets, and KEY buckets with all_tenants.
	PoolFeedback bool
}

// Validate rejects scopes that the role cannot enforce or does not use.
func (p *Permissions) Validate() error {
	switch {
	case !slices.Contains(Roles(), p.Role):
		return fmt.Errorf("unknown role %q: use %s", p.Role, RoleNames)
	case p.Role == Worker && len(p.Tenants) == 0:
		return errors.New("role worker needs a tenant: name one, or use role dispatcher to serve all tenants")
	case p.Role == Dispatcher && len(p.Tenants) > 0:
		return errors.New("role dispatcher serves all tenants: remove the tenant, or use role worker")
	case p.Role == Billing && len(p.Pools) == 0:
		return errors.New("role billing needs a pool: name those of its customers and of its jobs")
	case p.Role == Billing && len(p.Tenants)+len(p.Categories) > 0:
		return errors.New("role billing can be limited by pool only: remove the tenant and category")
	case (p.Role == Reader || p.Role == Operator) && len(p.Categories) > 0:
		return fmt.Errorf("role %s can be limited by pool and tenant only: remove the category", p.Role)
	case (p.Role == Metrics || p.Role == Admin) && p.Scoped():
		return fmt.Errorf("role %s has no scope: remove the pool, tenant and category", p.Role)
	case p.PoolFeedback && p.Role != Worker:
		return fmt.Errorf("pool feedback applies to role worker only: remove it from role %s", p.Role)
	}
	return nil
}

// IsAdmin reports whether the credential is an administrator, which may call every RPC except those reserved for
// nodes.
func (p *Permissions) IsAdmin() bool { return p == nil || p.Role == Admin }

// Operates reports whether the credential is an administrator or an operator.
func (p *Permissions) Operates() bool { return p.IsAdmin() || p.Role == Operator }

// Scoped reports whether any pool, tenant or category is out of scope.
func (p *Permissions) Scoped() bool {
	return p != nil && len(p.Pools)+len(p.Tenants)+len(p.Categories) > 0
}

// MayScrape reports whether the caller may read /metrics, which covers all pools.
func (p *Permissions) MayScrape() bool {
	return p.IsAdmin() || p.Role == Metrics || ((p.Role == Reader || p.Role == Operator) && !p.Scoped())
}

// Equal reports whether p and o have the same role, scopes (in the same order) and PoolFeedback. All administrators
// are equal.
func (p *Permissions) Equal(o *Permissions) bool {
	if p.IsAdmin() || o.IsAdmin() {
		return p.IsAdmin() == o.IsAdmin()
	}
	return p.Role == o.Role && p.PoolFeedback == o.PoolFeedback &&
		slices.Equal(p.Pools, o.Pools) && slices.Equal(p.Tenants, o.Tenants) && slices.Equal(p.Categories, o.Categories)
}
