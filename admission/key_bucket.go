package admission

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// keyBucket is a KEY bucket: one bucket for each tenant and value of its key. Only those that
// are not full have a row, and rows are values in the tree, so that millions of them fit.
type keyBucket struct {
	*bucketSpec
	pool *pool
	rows ordered[keyRow]
	// checks has each row's checkAt. A grant only delays when a bucket is full, so it need
	// not touch this index.
	checks ordered[keyCheck]
	// layered is bucketState.layered of the few rows that have live permits.
	layered table[string, amount]
}

// keyRow is the compact form of a bucketState. Its name is the tenant and the value.
type keyRow struct {
	hash uint64
	name string
	// rem is the window instead, where the bucket has a calendar.
	used, rem   int64
	at, checkAt Instant
}

// keyRowLess compares hashes first, which saves a cache miss for each name on the way.
func keyRowLess(a, b keyRow) bool { return a.hash < b.hash || a.hash == b.hash && a.name < b.name }

type keyCheck struct {
	at   Instant
	hash uint64
}

func keyCheckLess(a, b keyCheck) bool { return a.at < b.at || a.at == b.at && a.hash < b.hash }

const (
	// keySeparator is in no tenant or bucket name.
	keySeparator = "\x00"
	// longestKeyCheck covers changes of policy or wall clock that fill a bucket sooner.
	longestKeyCheck = time.Hour
)

// keyNamed returns the row to search by. Its hash is FNV-1a.
func keyNamed(name string) keyRow {
	hash := uint64(14695981039346656037)
	for i := range len(name) {
		hash = (hash ^ uint64(name[i])) * 1099511628211
	}
	return keyRow{hash: hash, name: name}
}

// nameOf returns the name of the bucket that a usage is charged to, if any.
func (b *keyBucket) nameOf(t *tenant, u *usage) (string, bool) {
	value, ok := u.keys.Get(b.key)
	if !ok || !b.applies(u) {
		return "", false
	}
	return t.id + keySeparator + value, true
}

func (r *keyRow) state(spec *bucketSpec) bucketState {
	if spec.calendar != nil {
		return bucketState{used: r.used, at: r.at, window: uint64(r.rem)}
	}
	return bucketState{used: r.used, at: r.at, rem: r.rem}
}

func (r *keyRow) setState(b *bucketState) { r.used, r.at, r.rem = b.used, b.at, b.rem+int64(b.window) }

// settledKey returns a bucket as of now, and whether it has a row.
func (b *keyBucket) settledKey(name string, now Instant) (bucketState, bool) {
	row, ok := b.rows.Get(keyNamed(name))
	return row.state(b.bucketSpec).settled(b.bucketSpec, now), ok
}

// keyDeficit lets fn change the layers and the state of one bucket, and keeps the layers' sum.
func (s *State) keyDeficit(b *keyBucket, name string, state *bucketState, fn func(deficit)) {
	d := s.poolDeficit(b.pool, b.bucketSpec, state)
	d.id.name += keySeparator + name
	state.layered = b.layered.get(name)
	if fn(d); state.layered == (amount{}) {
		b.layered.drop(name)
	} else {
		b.layered.set(name, state.layered)
	}
}

// writeKey lets fn change one settled bucket.
func (s *State) writeKey(b *keyBucket, name string, fn func(deficit)) {
	row := keyNamed(name)
	found, exists := b.rows.Get(row)
	if exists {
		row = found
	}
	state := row.state(b.bucketSpec)
	s.keyDeficit(b, name, &state, func(d deficit) {
		d.settle(s.t)
		fn(d)
	})
	if row.setState(&state); !exists && state.used > 0 {
		b.scheduleCheck(&row, &state, s.t)
	}
	if exists || state.used > 0 {
		b.rows.Set(row)
	}
}

func (b *keyBucket) scheduleCheck(row *keyRow, state *bucketState, now Instant) {
	row.checkAt = min(state.fullAt(b.bucketSpec), now.Add(longestKeyCheck))
	b.checks.Load(keyCheck{row.checkAt, row.hash})
}

// forgetKeys drops a bounded number of rows whose buckets are full again.
func (s *State) forgetKeys(p *pool) {
	for _, b := range p.keyed {
		for range forgetLimit {
			next, ok := b.checks.Min()
			if !ok || next.at > s.t {
				break
			}
			b.checks.Delete(next)
			var due []keyRow
			ascend(b.rows, keyRow{hash: next.hash}, func(row keyRow) bool {
				if row.hash == next.hash && row.checkAt == next.at {
					due = append(due, row)
				}
				return row.hash == next.hash
			})
			for _, row := range due {
				s.checkKey(b, row)
			}
		}
	}
}

func (s *State) checkKey(b *keyBucket, row keyRow) {
	state := row.state(b.bucketSpec)
	s.keyDeficit(b, row.name, &state, func(d deficit) { d.settle(s.t) })
	if state.used == 0 {
		b.rows.Delete(row)
		return
	}
	row.setState(&state)
	b.scheduleCheck(&row, &state, s.t)
	b.rows.Set(row)
}

// keysDue reports whether an entry at that moment could make room in a full table.
func (p *pool) keysDue(now Instant) bool {
	return slices.ContainsFunc(p.keyed, func(b *keyBucket) bool {
		next, ok := b.checks.Min()
		return ok && next.at <= now
	})
}

// keysReadyAt returns when the KEY buckets will have the usage's tokens, and whether one of
// them lacks room for another value.
func (t *tenant) keysReadyAt(u *usage, now Instant) (at Instant, crowded bool) {
	at = now
	for _, b := range t.pool.keyed {
		if name, ok := b.nameOf(t, u); ok {
			state, exists := b.settledKey(name, now)
			at = max(at, state.readyAt(b.bucketSpec, b.tokens(u), 0))
			crowded = crowded || !exists && b.crowded(u)
		}
	}
	return at, crowded
}

// crowded reports whether a new value cannot be charged for lack of room.
func (b *keyBucket) crowded(u *usage) bool {
	return int64(b.rows.Len()) >= b.pool.limits.Keys && b.tokens(u) > 0
}

// keyBuckets tests the KEY buckets.
func (x *examination) keyBuckets() {
	for _, b := range x.pool.keyed {
		name, ok := b.nameOf(x.demand.tenant, &x.need.usage)
		if !ok {
			continue
		}
		state, exists := b.settledKey(name, x.now)
		x.bucket(b.bucketSpec, state, 0, 0, KeyRate, ReasonNone)
		if !exists && x.need.seq == notInLine && b.crowded(&x.need.usage) { // waiters have a limit of their own
			x.add(Cardinality, Limit{Name: "limits.keys", Scope: ScopePool, Capacity: x.pool.limits.Keys, Used: int64(b.rows.Len()), Asked: 1}, never)
		}
	}
}

// configureKeyBucket returns the bucket for a spec, with the rows of its predecessor.
func (s *State) configureKeyBucket(p *pool, spec *bucketSpec, old []*keyBucket) *keyBucket {
	i := slices.IndexFunc(old, func(b *keyBucket) bool { return b.name == spec.name && b.key == spec.key })
	if i < 0 {
		spec.charging = p.charging(spec, nil)
		return &keyBucket{bucketSpec: spec, pool: p, rows: newTree(keyRowLess), checks: newTree(keyCheckLess)}
	}
	b, was := old[i], old[i].bucketSpec
	spec.charging = p.charging(spec, was)
	if was.numbers() != spec.numbers() || was.calendar != spec.calendar {
		s.dropKeyLayers(b) // live permits lose their refunds, which only admits less
		scan(lazyCopy(b.rows), func(row keyRow) bool {
			state := row.state(was)
			state.keepUsage(was, spec)
			state.reshape(was, spec, s.t)
			row.setState(&state)
			b.rows.Set(row)
			return true
		})
	}
	b.bucketSpec = spec
	return b
}

func (s *State) dropKeyLayers(b *keyBucket) {
	prefix := b.name + keySeparator
	var all []layer
	ascend(s.layers, layer{bucket: bucketID{pool: b.pool, name: prefix}, empty: true}, func(l layer) bool {
		own := l.bucket.pool == b.pool && l.bucket.tenant == 0 && strings.HasPrefix(l.bucket.name, prefix)
		if own {
			all = append(all, l)
		}
		return own
	})
	for _, l := range all {
		s.layers.Delete(l)
	}
	b.layered = table[string, amount]{}
}

// keyImage is the rows of one KEY bucket in an Image.
type keyImage struct {
	pool, bucket string
	rows         ordered[keyRow]
}

func (im keyImage) export(r keyRow) KeyRow {
	tenant, value, _ := strings.Cut(r.name, keySeparator)
	return KeyRow{Pool: im.pool, Bucket: im.bucket, Tenant: tenant, Value: value, Used: r.used, Rem: r.rem, At: r.at, CheckAt: r.checkAt}
}

func (r *restorer) keyBucket(pool, name string) (*keyBucket, error) {
	p, err := r.pool(pool)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(p.keyed, func(b *keyBucket) bool { return b.name == name }); i >= 0 {
		return p.keyed[i], nil
	}
	return nil, fmt.Errorf("unknown KEY bucket %q", name)
}

func (r *restorer) addKey(from KeyRow) error {
	b, err := r.keyBucket(from.Pool, from.Bucket)
	if err == nil {
		row := keyNamed(from.Tenant + keySeparator + from.Value)
		row.used, row.rem, row.at, row.checkAt = from.Used, from.Rem, from.At, from.CheckAt
		b.rows.Load(row)
		b.checks.Set(keyCheck{row.checkAt, row.hash})
	}
	return err
}
