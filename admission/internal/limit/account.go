package limit

import (
	"slices"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// Numbers is the TENANT and KEY buckets with one tenant's numbers. It is immutable, so tenants share it.
type Numbers struct {
	specs []*spec
	// keys has only the KEY buckets and keys with a capacity of their own.
	keys map[ownKey]*spec
}

// TenantNumbers returns the buckets of a tenant with these overrides. It skips those that do not suit
// their bucket. It is valid until the next Configure or Restore.
func (s *Set) TenantNumbers(overrides map[string]policy.BucketOverride) Numbers {
	if len(overrides) == 0 {
		return Numbers{specs: s.tenant}
	}
	specs := slices.Clone(s.tenant)
	for i, b := range specs {
		if o, ok := overrides[b.name]; ok {
			specs[i] = b.override(o)
		}
	}
	return Numbers{specs, s.keySpecs(overrides)}
}

// Account is the state of one tenant's TENANT buckets.
type Account struct {
	// num identifies the tenant in refund layers.
	num    uint64
	states []state
}

// NewAccount returns full buckets for a tenant. num must be unique and not 0.
func (s *Set) NewAccount(num uint64) Account {
	return Account{num: num, states: make([]state, len(s.tenant))}
}

// Clone returns a copy that can be written while the original is being read.
func (a *Account) Clone() Account { return Account{a.num, slices.Clone(a.states)} }

// Migration says what usage survives a change of a tenant's numbers, beyond the new capacity.
type Migration struct {
	// KeepUsage is as in Configure.
	KeepUsage bool
	// In a pool that HasPlans, only a lower capacity without a NewPlan forgives usage.
	HasPlans, NewPlan bool
	// With BoundDebt, a NewPlan also forgives a refilling bucket's debt beyond one period.
	BoundDebt bool
}

// Migrate carries the buckets over from one set of numbers to the next, by name.
func (a *Account) Migrate(from, to Numbers, now logtime.Instant, m Migration) {
	states := make([]state, len(to.specs))
	for i, was := range from.specs {
		next := specNamed(to.specs[min(i, len(to.specs)):], was.name) // most keep their index
		if next == nil {
			next = specNamed(to.specs, was.name)
		}
		if next != nil {
			b := Bucket{spec: was, now: now, account: a.num}
			b.load(&a.states[i])
			b.reshape(next, m.KeepUsage, m.NewPlan || m.HasPlans && next.capacity >= was.capacity)
			if m.NewPlan && m.BoundDebt && next.refill > 0 {
				b.boundDebt()
			}
			states[next.index] = b.state
		} else {
			was.dropLayers(a.num)
		}
	}
	a.states = states
}

// boundDebt cuts the debt to what one period refills, within the usual debt limit. That limit also applies to
// overspends that are reported later.
func (b *Bucket) boundDebt() {
	s, st := b.spec, &b.state
	st.usedLimit = 0
	if most := max(s.capacity+min(s.refill, s.capacity), st.lent); st.used > most {
		st.used, st.rem = most, 0
		b.trimLayers()
	}
}

// FullAt returns when the account will be equal to a new one if nothing happens, or Never.
func (a *Account) FullAt(p Numbers) (at logtime.Instant) {
	for i := range a.states {
		at = max(at, a.states[i].fullAt(p.specs[i]))
	}
	return at
}

// FullLate reports whether the account has usage that FullAt may have expected to be gone. The
// end of a window is a prediction, which is early if the wall clock steps back.
func (a *Account) FullLate(p Numbers, now logtime.Instant) bool {
	for i, s := range p.specs {
		st := a.states[i]
		if st.advance(s, now); s.calendar != nil && st.used > 0 {
			return true
		}
	}
	return false
}
