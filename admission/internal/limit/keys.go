package limit

import (
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/policy"
)

// keyTable stores a KEY bucket: one token bucket for each tenant and key value. A key needs a row only while it is
// paused or backing off, is not full, or has a learned limit. Rows are stored in the tree by value, so that millions
// of them fit.
type keyTable struct {
	rows collection.Tree[keyRow]
	// checks indexes the rows by checkAt. A grant need not update it: a grant can only postpone the time at which a
	// bucket is full, and a check that comes too early is rescheduled.
	checks collection.Tree[keyCheck]
	// layered has the sum of the refund layers (see refund.go) for the few rows that have live permits.
	layered collection.Map[string, amount]
	// logs has each row's log of recent charges, if the bucket slides; see sliding.go.
	logs collection.Tree[keyLog]
	// pauses has the pauses of the rows that a provider's refusal or an adaptive.Breaker has paused.
	pauses collection.Tree[keyPause]
	// limits has what the rows of an adaptive bucket have learned.
	limits collection.Tree[keyLimit]
	// excess has what rows have spent beyond their debt limit; see excess.go.
	excess collection.Tree[keyExcess]
	// counts has the number of rows by tenant.
	counts occupancy.Table
	// payers has the tenant that each row of an all_tenants bucket counts for; see key_payer.go.
	payers collection.Tree[keyPayer]
}

// keyRow is the compact form of a state. Its name comes from keyName.
type keyRow struct {
	hash uint64
	name string
	// rem holds state.window instead of state.rem if the bucket has a calendar.
	used, rem int64
	// checkAt is when to see whether the bucket is full again.
	at, checkAt logtime.Instant
}

// keyRowLess compares hashes first, which saves a cache miss for each name that a search passes.
func keyRowLess(a, b keyRow) bool { return a.hash < b.hash || (a.hash == b.hash && a.name < b.name) }

type keyCheck struct {
	at   logtime.Instant
	hash uint64
}

func keyCheckLess(a, b keyCheck) bool { return a.at < b.at || (a.at == b.at && a.hash < b.hash) }

// keyRef is what a Bucket needs to write its row. checkAt is valid if stored.
type keyRef struct {
	name    string
	hash    uint64
	checkAt logtime.Instant
	stored  bool
	// user is the tenant whose view loaded the row, if any.
	user string
}

const (
	// keySeparator is in no tenant's or bucket's name.
	keySeparator = "\x00"
	// longestKeyCheck is the longest delay before a key is checked again. It covers changes of the policy or the wall
	// clock that fill a bucket sooner than predicted.
	longestKeyCheck = time.Hour
	// mostReshapedKeys bounds the rows that a change of a KEY bucket's numbers rewrites. With more, it rewrites none, and so
	// a new refill applies from each key's last use instead of from the change.
	mostReshapedKeys = 1000
)

func keyName(tenant, value string) string { return tenant + keySeparator + value }

func keyTenant(name string) string {
	tenant, _, _ := strings.Cut(name, keySeparator)
	return tenant
}

// hashKey is FNV-1a.
func hashKey(name string) uint64 {
	hash := uint64(14695981039346656037)
	for i := range len(name) {
		hash = (hash ^ uint64(name[i])) * 1099511628211
	}
	return hash
}

func (r *keyRow) state(s *spec) state {
	if s.calendar != nil {
		return state{used: r.used, at: r.at, window: uint64(r.rem)}
	}
	if s.refill > 0 && s.rules.EditInPlace { // the row may be of other numbers; see mostReshapedKeys
		switch {
		case r.used > 2*s.capacity: // beyond the debt limit
			return state{used: s.capacity, at: r.at}
		case r.rem >= int64(s.period):
			return state{used: r.used, at: r.at}
		}
	}
	return state{used: r.used, at: r.at, rem: r.rem}
}

func (r *keyRow) setState(b *state) { r.used, r.at, r.rem = b.used, b.at, b.rem+int64(b.window) }

// loadKey reads a KEY bucket's state as of now.
func (b *Bucket) loadKey(name string) {
	row := keyRow{hash: hashKey(name), name: name}
	found, stored := b.spec.keys.rows.Get(row)
	if stored {
		row = found
	}
	b.loadRow(&row, stored)
}

func (b *Bucket) loadRow(row *keyRow, stored bool) {
	b.key, b.state = keyRef{row.name, row.hash, row.checkAt, stored, keyTenant(row.name)}, row.state(b.spec)
	b.state.loadLog(b.spec.keys.logs, row)
	b.state.loadPause(b.spec.keys.pauses, row.name)
	b.state.loadLearned(b.spec.keys.limits, row.name)
	b.state.loadExcess(b.spec.keys.excess, row.name)
	b.state.advance(b.spec, b.now)
}

// Value returns the value of the request key that selected a KEY bucket, or "".
func (b *Bucket) Value() string {
	_, value, _ := strings.Cut(b.key.name, keySeparator)
	return value
}

// NewKey reports whether a charge would add a row to a KEY bucket, and if so, how many rows the bucket has.
func (b *Bucket) NewKey() (rows int64, isNew bool) {
	if b.spec.keys == nil || b.key.stored {
		return 0, false
	}
	return int64(b.spec.keys.rows.Len()), true
}

// AcceptsKeys reports whether a KEY bucket has room for n more rows of this value's tenant.
func (b *Bucket) AcceptsKeys(n int64, l occupancy.Limit) bool {
	return b.spec.keys.counts.Accepts(b.key.user, n, l)
}

func (t *keyTable) store(b *Bucket) {
	t.setLayered(b.key.name, b.state.layered)
	t.storeLog(b.key.hash, b.key.name, &b.state)
	t.storeLearned(b.key.name, b.state.learned)
	t.storeExcess(b.key.name, b.state.excess)
	paused := t.storePause(b)
	payer := b.key.user
	if b.spec.concurrent && b.key.stored && b.state.used == 0 { // remove it now, because its next check may be longestKeyCheck away
		payer = payerOf(t.payers, b.key.name) // a paused row is added again below
		t.remove(&b.key)
	}
	if !b.key.stored {
		if b.state.used <= 0 && !paused && b.state.learned == nil {
			return
		}
		b.key.stored, b.key.checkAt = true, min(b.state.fullAt(b.spec), b.now.Add(longestKeyCheck))
		t.checks.Load(keyCheck{b.key.checkAt, b.key.hash})
	}
	row := keyRow{hash: b.key.hash, name: b.key.name, checkAt: b.key.checkAt}
	row.setState(&b.state)
	if _, replaced := t.rows.Set(row); !replaced {
		t.count(row.name, payer)
	}
}

// remove deletes a stored row and its check.
func (t *keyTable) remove(key *keyRef) {
	key.stored = false
	t.rows.Delete(keyRow{hash: key.hash, name: key.name})
	t.uncount(key.name)
	if check := (keyCheck{key.checkAt, key.hash}); t.rowsOf(check) == nil {
		t.checks.Delete(check)
	}
}

func (t *keyTable) setLayered(name string, sum amount) {
	if sum == (amount{}) {
		t.layered.Delete(name)
	} else {
		t.layered.Set(name, sum)
	}
}

// SweepKeys drops the rows of KEY buckets that are like new ones again. It runs up to budget checks in each.
func (s *Set) SweepKeys(now logtime.Instant, budget int) {
	for _, b := range s.keyed {
		for range budget {
			next, ok := b.keys.checks.Min()
			if !ok || next.at > now {
				break
			}
			b.keys.checks.Delete(next)
			for _, row := range b.keys.rowsOf(next) {
				b.recheck(&row, now)
			}
		}
	}
}

// rowsOf returns the rows that a check is for. There are several only if hashes collide.
func (t *keyTable) rowsOf(c keyCheck) (rows []keyRow) {
	collection.Ascend(t.rows, keyRow{hash: c.hash}, func(row keyRow) bool {
		if row.hash == c.hash && row.checkAt == c.at {
			rows = append(rows, row)
		}
		return row.hash == c.hash
	})
	return rows
}

// recheck drops a row if its bucket is like a new one again, and otherwise schedules its next check. The caller has
// already removed the row's current check.
func (s *spec) recheck(row *keyRow, now logtime.Instant) {
	b := Bucket{spec: s, now: now}
	b.loadRow(row, false)
	b.open()
	b.store()
	if !b.key.stored {
		s.keys.rows.Delete(*row)
		s.keys.uncount(row.name)
	}
}

// SweepDue reports whether any key's check is due at now, so that SweepKeys may free a row.
func (s *Set) SweepDue(now logtime.Instant) bool {
	return slices.ContainsFunc(s.keyed, func(b *spec) bool {
		next, ok := b.keys.checks.Min()
		return ok && next.at <= now
	})
}

// MostKeys returns the number of rows of the fullest KEY bucket.
func (s *Set) MostKeys() (rows int64) {
	for _, b := range s.keyed {
		rows = max(rows, int64(b.keys.rows.Len()))
	}
	return rows
}

// addKeyed adds a KEY bucket, with the rows of its predecessor if that reads the same request key, and they agree in
// concurrent and all_tenants.
func (s *Set) addKeyed(next, was *spec, b *policy.Bucket, now logtime.Instant) {
	if was != nil && (was.key != next.key || was.concurrent != next.concurrent || was.allTenants != next.allTenants) {
		was = nil
	}
	next.index, next.history = len(s.keyed), s.historyOf(next, was)
	s.keyed = append(s.keyed, next)
	if was == nil {
		next.keys = &keyTable{
			rows: collection.NewTree(keyRowLess), checks: collection.NewTree(keyCheckLess), logs: collection.NewTree(keyLogLess),
			pauses: collection.NewTree(keyPauseLess), limits: collection.NewTree(keyLimitLess), excess: collection.NewTree(keyExcessLess),
			payers: collection.NewTree(keyPayerLess),
		}
		return
	}
	next.keys = was.keys
	if was.numbers() == next.numbers() && was.calendar == next.calendar && was.adaptiveMin == next.adaptiveMin {
		return
	}
	if s.rules.LeaveIdleKeys && was.adaptiveMin > 0 && next.adaptiveMin > 0 {
		boundKeys(was, next, now)
		return
	}
	if s.rules.EditInPlace && was.sameKind(b) && next.keys.rows.Len() > mostReshapedKeys {
		if was.period != next.period {
			was.roundKeyLayers()
		}
		return // each row is read under the new numbers; see keyRow.state
	}
	if !s.rules.FollowGrants {
		legacyReshapeKeys(was, next, now)
		return
	}
	collection.Scan(collection.Clone(next.keys.rows), func(row keyRow) bool {
		b := Bucket{spec: was, now: now}
		b.loadRow(&row, true)
		if was.calendar != nil { // rows do not store usedLimit, so derive it from the usage
			b.state.usedLimit = b.state.used
		}
		b.reshape(next, true, false)
		b.store()
		return true
	})
}

// eachKeyLayer visits the refund layers of all values of a KEY bucket, with the name of each one's row.
func (s *spec) eachKeyLayer(visit func(l layer, name string)) {
	first := s.keyID("")
	collection.Ascend(s.layers, layer{bucket: first, empty: true}, func(l layer) bool {
		name, own := strings.CutPrefix(l.bucket.name, first.name)
		own = own && l.bucket.account == 0
		if own {
			visit(l, name)
		}
		return own
	})
}

// roundKeyLayers drops the fractions of a token from all refund layers of a KEY bucket, because they depend on its period.
func (s *spec) roundKeyLayers() {
	var names []string
	s.eachKeyLayer(func(l layer, name string) {
		if l.tokens.fraction != 0 {
			names = append(names, name)
		}
	})
	for _, name := range slices.Compact(names) {
		layers := stack{s, s.keyID(name), s.keys.layered.Get(name)}
		layers.roundDown()
		s.keys.setLayered(name, layers.sum)
	}
}

// dropKeyLayers deletes the refund layers of all values of a KEY bucket.
func (s *spec) dropKeyLayers() {
	var all []layer
	s.eachKeyLayer(func(l layer, _ string) { all = append(all, l) })
	for _, l := range all {
		s.layers.Delete(l)
	}
	s.keys.layered = collection.Map[string, amount]{}
}
