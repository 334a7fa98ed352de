package limit

import (
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/logtime"
)

// View is a pool's buckets as one tenant sees them at an instant. Reading through it changes nothing.
type View struct {
	set     *Set
	plan    Plan
	tenant  string
	account *Account
	now     logtime.Instant
}

// View returns a view for no tenant, which has no TENANT buckets.
func (s *Set) View(now logtime.Instant) View { return View{set: s, now: now} }

// TenantView returns a tenant's view. account is nil for a tenant that has no state yet.
func (s *Set) TenantView(tenant string, plan Plan, account *Account, now logtime.Instant) View {
	return View{s, plan, tenant, account, now}
}

// Scopes is a set of scopes to range over.
type Scopes uint8

// Buckets come in the order of these scopes, and within each in the order of the policy.
const (
	PoolScope Scopes = 1 << iota
	TenantScope
	KeyScope
	AllScopes = PoolScope | TenantScope | KeyScope
)

// Buckets yields the buckets that apply to a usage.
func (v View) Buckets(scopes Scopes, u *Usage) iter.Seq[Bucket] {
	return func(yield func(Bucket) bool) { v.each(scopes, u, nil, yield) }
}

// All yields every POOL or TENANT bucket, whatever its categories. Their Charge is 0.
func (v View) All(scopes Scopes) iter.Seq[Bucket] {
	return func(yield func(Bucket) bool) { v.each(scopes&^KeyScope, nil, nil, yield) }
}

// Named is Buckets for those with one of the names. The key selects a value in every KEY bucket;
// such values belong to no tenant.
func (v View) Named(scopes Scopes, u *Usage, names []string, key string) iter.Seq[Bucket] {
	return func(yield func(Bucket) bool) { v.each(scopes, u, &filter{named: true, names: names, key: key}, yield) }
}

// Charged is Buckets for those that charged a grant of an earlier generation and still exist.
// Their Charge and PerPermit are as they were then.
func (v View) Charged(scopes Scopes, u *Usage, g Generation) iter.Seq[Bucket] {
	return func(yield func(Bucket) bool) { v.each(scopes, u, &filter{generation: g}, yield) }
}

// filter narrows a range to the named buckets, or else to those of a generation.
type filter struct {
	named      bool
	names      []string
	key        string
	generation Generation
}

// each is the body of every range. The iterators only call it, so that they are inlined and
// the loop's closure stays on the stack.
func (v *View) each(scopes Scopes, u *Usage, f *filter, yield func(Bucket) bool) {
	var b Bucket
	b.now = v.now
	if scopes&PoolScope != 0 {
		for i, s := range v.set.pool {
			if b.selects(s, u, f) {
				b.load(&v.set.states[i])
				if !yield(b) {
					return
				}
			}
		}
	}
	if scopes&TenantScope != 0 {
		for i, s := range v.plan.specs {
			if !b.selects(s, u, f) {
				continue
			}
			if v.account != nil {
				b.account = v.account.num
				b.load(&v.account.states[i])
			} else {
				b.home, b.state = nil, state{}
			}
			if !yield(b) {
				return
			}
		}
	}
	if scopes&KeyScope != 0 && len(v.set.keyed) > 0 {
		v.eachKey(u, f, yield)
	}
}

func (v *View) eachKey(u *Usage, f *filter, yield func(Bucket) bool) {
	for _, s := range v.set.keyed {
		b := Bucket{now: v.now}
		if !b.selects(s, u, f) {
			continue
		}
		if f != nil && f.named {
			b.loadKey(keyName("", f.key))
		} else if value, ok := u.Keys.Get(s.key); ok {
			b.loadKey(keyName(v.tenant, value))
		} else {
			continue
		}
		if !yield(b) {
			return
		}
	}
}

// selects reports whether a range includes a spec, and if so makes b its bucket with its charge.
func (b *Bucket) selects(s *spec, u *Usage, f *filter) bool {
	b.spec, b.perPermit = s, s.perPermit
	switch {
	case u == nil:
		return true
	case f != nil && !f.named:
		terms := s.termsIn(f.generation)
		b.perPermit, b.charge = terms.perPermit, terms.charge(u)
		return s.history.since <= f.generation && terms.applies(u)
	case !s.applies(u), f != nil && !slices.Contains(f.names, s.name):
		return false
	}
	b.charge = s.charge(u)
	return true
}

// load reads a POOL or TENANT bucket's state as of now.
func (b *Bucket) load(home *state) {
	b.home, b.state = home, *home
	b.state.advance(b.spec, b.now)
}
