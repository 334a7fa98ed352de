package admission

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/slab"
)

// From Level9 on, this file keeps a policy from deleting stored data unless it is forced, because a rollback cannot
// restore it. policy_usage.go does the same for the usage of buckets.

// DeletedData is one kind of a pool's stored data that a policy deletes.
type DeletedData struct {
	Pool string
	// Kind is a plural noun, such as "events". It is part of the API.
	Kind string
	// Count is a lower bound if it is 1,000 or more.
	Count int64
}

// maxCountedByAge bounds the records that one count visits.
const maxCountedByAge = 1000

// deletedBy returns the stored data that applying a valid policy would delete.
func (s *State) deletedBy(next *Policy) (deleted []DeletedData) {
	for _, p := range s.pools.list {
		cfg := policy.FindPool(next, p.name)
		removed := cfg == nil
		switch {
		case removed && p.draining:
			continue // already checked when the pool began to drain
		case removed:
			cfg = &PoolPolicy{DeadRetention: p.deadRetention} // it drains until its dead letters are gone
		default:
			cfg = policy.WithDefaults(cfg)
		}
		add := func(kind string, n int) {
			if n > 0 {
				deleted = append(deleted, DeletedData{p.name, kind, int64(n)})
			}
		}
		if removed {
			add("runtime overrides", len(p.runtimeOverrides))
			add("event consumers", p.events.NumConsumers())
		}
		add("limits of hashed tenants", p.hashedTenantsLeftBy(cfg))
		add("billing periods", p.periodsRemovedBy(cfg))
		add("events", p.events.DeletedBy(cfg.Events, s.t, maxCountedByAge))
		add("dead letters", p.deadDeletedBy(cfg.DeadRetention, s.t))
		add("finished jobs", p.finished.DeletedBy(cfg.FinishedJobs, s.t, maxCountedByAge))
		add("dedupe records", p.dedupeDeletedBy(cfg.DoneRetention, s.t))
		add("ledger days", p.usage.Erased(cfg.Usage, s.t))
	}
	return deleted
}

// hashedTenantsLeftBy counts the tenants whose override or used quota would stop applying, because a gateway rule
// begins to keep the names that it has hashed.
func (p *pool) hashedTenantsLeftBy(next *PoolPolicy) (n int) {
	beginsToKeep := func(is EnvoyRule) bool {
		return is.KeepTenantNames && slices.ContainsFunc(p.configs.policy.Envoy, func(was EnvoyRule) bool {
			return was.Name == is.Name && was.Tenant != "" && !was.KeepTenantNames
		})
	}
	if !slices.ContainsFunc(next.Envoy, beginsToKeep) {
		return 0
	}
	hashed := func(id string) bool { return strings.Contains(id, "sha256:") }
	//unordered: it counts them
	for id := range p.runtimeOverrides {
		if hashed(id) {
			n++
		}
	}
	for _, t := range next.Overrides {
		if hashed(t.ID) && p.runtimeOverrides[t.ID] == nil {
			n++
		}
	}
	if !p.buckets.HasTenantBudget() {
		return n
	}
	//unordered: it counts them
	for _, t := range p.tenants.Unordered() {
		if hashed(t.id) && t.config.own == nil {
			n++
		}
	}
	return n
}

// periodsRemovedBy counts the billing periods, with their top-ups, whose bucket the next policy lacks.
func (p *pool) periodsRemovedBy(next *PoolPolicy) int {
	n := 0
	//unordered: it adds them up
	for bucket, periods := range p.periodUse {
		if p.buckets.Has(ScopeTenant, bucket) { // or it is removed already, and the rollout is dropping its periods
			n += periods
		}
	}
	for _, b := range next.Buckets {
		if b.Scope == ScopeTenant && p.buckets.Has(ScopeTenant, b.Name) {
			n -= p.periodUse[b.Name]
		}
	}
	return n
}

// deadDeletedBy counts the dead letters that a shorter retention would delete at once.
func (p *pool) deadDeletedBy(retention time.Duration, now Instant) (n int) {
	if retention >= p.deadRetention {
		return 0
	}
	for ref := range p.expiringDead.From(slab.Cursor{}) {
		if n == maxCountedByAge || now.Sub(p.store.deadSince(ref)) < retention {
			break
		}
		n++
	}
	return n
}

// dedupeDeletedBy counts the records of done work that a shorter retention would delete at once.
func (p *pool) dedupeDeletedBy(retention time.Duration, now Instant) int {
	if retention >= p.doneRetention {
		return 0
	}
	olderThan := func(age time.Duration) int {
		return sort.Search(p.dones.Len(), func(i int) bool {
			r, _ := p.dones.GetAt(i)
			return now.Sub(r.at) < age
		})
	}
	return olderThan(retention) - olderThan(p.doneRetention) + p.seen.ReceiptsOlderThan(retention, now, maxCountedByAge)
}

// dataInUse returns the error for a policy that would delete data, or nil. It names only the first kind.
func dataInUse(deleted []DeletedData) *Error {
	if len(deleted) == 0 {
		return nil
	}
	first := deleted[0]
	return &Error{
		Reason: InUse, Field: "policy", Meta: []string{"pool", first.Pool, "deleted", first.Kind},
		Message: fmt.Sprintf("the policy would delete %s of pool %s (%d), which a rollback cannot restore; "+
			"see all that it deletes with admitctl policy diff, and keep that in the policy or apply it with --force", first.Kind, first.Pool, first.Count),
	}
}

// checkPlanRemoval refuses a policy that removes a plan while a runtime override still uses it. Otherwise renaming a
// plan would silently move its tenants to the default plan.
func (s *State) checkPlanRemoval(next *Policy) *Error {
	for _, p := range s.pools.list {
		cfg := policy.FindPool(next, p.name)
		for _, name := range collection.SortedKeys(p.configs.policy.Plans) {
			if n := p.planUse[name]; n > 0 && cfg != nil && cfg.PlanFor(name) != name {
				return &Error{
					Reason: InUse, Field: "policy", Meta: []string{"pool", p.name, "plan", name, "tenants", strconv.FormatInt(n, 10)},
					Message: fmt.Sprintf("the policy would remove plan %s of pool %s, which has tenants (%d); "+
						"move them to another plan first, or force the policy to put them on the default plan", name, p.name, n),
				}
			}
		}
	}
	return nil
}
