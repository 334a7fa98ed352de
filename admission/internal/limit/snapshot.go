package limit

import (
	"errors"
	"fmt"
	"strings"

	"github.com/admitd/admit/admission/internal/adaptive"
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// BucketRow is the stored state of a bucket. Charge is set for a POOL bucket.
type BucketRow struct {
	Charge       ChargeRow
	Used         int64
	Rem          int64
	At           logtime.Instant
	PausedUntil  logtime.Instant
	PausedByHand bool
	Throttles    uint32
	// UsedLimit is the debt limit kept from an earlier capacity of a window or one_shot bucket, or of a TENANT bucket in
	// a pool with plans. It is 0 if there is none.
	UsedLimit int64
	// Window is the calendar window that Used counts in, or 0.
	Window uint64
	// Log is a sliding bucket's log of charges as packLog encodes it, or empty.
	Log string
	// PacedUntil and DrainsAt are set while a bucket's returning tokens are spread out; see pace.
	PacedUntil, DrainsAt logtime.Instant
	// Adaptive is what an adaptive bucket has learned, or nil.
	Adaptive *adaptive.State
	// Excess is what a window or one_shot bucket has spent beyond its debt limit; see excess.go.
	Excess int64
	// LanePauses are a POOL bucket's pauses, indexed by lane rank.
	LanePauses []LanePause
}

// String returns the text that a snapshot's digest hashes. It omits the fields of later feature levels while they are
// empty.
func (r BucketRow) String() string {
	type fields BucketRow
	return withoutEmptyLog(withoutEmptyLimit(fields(r)))
}

func withoutEmptyLimit(row any) string {
	text := strings.TrimSuffix(fmt.Sprintf("%+v", row), "}")
	text = strings.TrimSuffix(text, " LanePauses:[]")
	return strings.TrimSuffix(strings.TrimSuffix(text, " Excess:0"), " Adaptive:<nil>") + "}"
}

// withoutEmptyLog formats a row that ends with the fields of a sliding bucket, and omits them if they are empty.
func withoutEmptyLog(row any) string {
	text := strings.TrimSuffix(fmt.Sprintf("%+v", row), "}")
	return strings.TrimSuffix(strings.TrimSuffix(text, " PacedUntil:0 DrainsAt:0"), " Log:") + "}"
}

// ChargeRow records which grants a bucket has charged, and how. ID is the first Generation that it remembers
// charging. Flips are the generations at which it switched between COST and PERMIT.
type ChargeRow struct {
	ID    Generation
	Flips []Generation
	// Edits are the changes of the bucket's meter or categories, or of whether it is a rate limit. LastReset is the
	// first generation after its last window boundary, or 0.
	Edits     []EditRow
	LastReset Generation
	// BlockedCalendar and BlockedOneShot are what a blocked bucket had before it was blocked.
	BlockedCalendar policy.Calendar
	BlockedOneShot  bool
}

// String is what a snapshot's digest hashes. It omits the fields of later feature levels while they are empty.
func (r ChargeRow) String() string {
	if r.BlockedCalendar != (policy.Calendar{}) || r.BlockedOneShot {
		type allFields ChargeRow
		return fmt.Sprintf("%+v", allFields(r))
	}
	if len(r.Edits) == 0 && r.LastReset == 0 {
		return fmt.Sprintf("{ID:%d Flips:%v}", r.ID, r.Flips)
	}
	return fmt.Sprintf("{ID:%d Flips:%v Edits:%+v LastReset:%d}", r.ID, r.Flips, r.Edits, r.LastReset)
}

// CalendarRow is the current window of a calendar. End is 0 until a log entry has carried the window's Boundary.
type CalendarRow struct {
	Calendar policy.Calendar
	Window   uint64
	End      logtime.Wall
	// FormerEnd is the End that was replaced during this window because the wall clock was wrong or jumped, or 0.
	FormerEnd logtime.Wall
	// Bucket names the one bucket that uses this calendar, after a change of its time zone. It is empty for a shared
	// calendar. OriginalEnd is the End before that change, or 0 in later windows.
	Bucket      string
	OriginalEnd logtime.Wall
}

// String returns the text that a snapshot's digest hashes. It omits the fields of later feature levels while they are
// empty.
func (r CalendarRow) String() string {
	if r.Bucket != "" {
		type allFields CalendarRow
		return fmt.Sprintf("%+v", allFields(r))
	}
	if r.FormerEnd == 0 {
		return fmt.Sprintf("{Calendar:%+v Window:%d End:%d}", r.Calendar, r.Window, r.End)
	}
	return fmt.Sprintf("{Calendar:%+v Window:%d End:%d FormerEnd:%d}", r.Calendar, r.Window, r.End, r.FormerEnd)
}

// KeyRow is the stored state of the KEY bucket of one tenant and value.
type KeyRow struct {
	// In an all_tenants bucket, Tenant is the one that the row counts for, or is empty.
	Pool, Bucket, Tenant, Value string
	// Used and At are as in BucketRow. Rem is its Rem, or with a calendar its Window.
	Used, Rem int64
	At        logtime.Instant
	// CheckAt is when to see whether the bucket is full again.
	CheckAt logtime.Instant
	// The rest are as in BucketRow.
	Log         string
	PausedUntil logtime.Instant
	Throttles   uint32
	Adaptive    *adaptive.State
	Excess      int64
}

// String returns the text that a snapshot's digest hashes. It omits the fields of later feature levels while they are
// empty.
func (r KeyRow) String() string {
	type fields KeyRow
	return withoutEmptyLog(strings.Replace(withoutEmptyLimit(fields(r)), " PausedUntil:0 Throttles:0}", "}", 1))
}

// LayerRow is a stored refund layer: the part of a bucket's used tokens that belongs to one permit; see refund.go.
// Tenant is the Account's number for a TENANT bucket, and otherwise 0. The layer holds Tokens + Fraction/period
// tokens, with the bucket's period in nanoseconds.
type LayerRow struct {
	Pool     string
	Tenant   uint64
	Bucket   string
	Fence    int64
	Tokens   int64
	Fraction int64
	// KeyTenant and KeyValue select a KEY bucket.
	KeyTenant, KeyValue string
}

// SetRow is the stored state of a Set, without its keys and refund layers, whose number the policy does not bound. The
// lists are in the policy's order.
type SetRow struct {
	Generation    Generation
	Pool          []BucketRow
	Tenant, Keyed []ChargeRow
	Calendars     []CalendarRow
}

func (b *state) row() BucketRow {
	return BucketRow{
		Used: b.used, Rem: b.rem, At: b.at, UsedLimit: b.usedLimit, Window: b.window,
		PausedUntil: b.pausedUntil, PausedByHand: b.pausedByHand, Throttles: b.throttles, Log: b.packLog(),
		PacedUntil: b.pace.until, DrainsAt: b.pace.drainsAt, Adaptive: b.learned, Excess: b.excess,
	}
}

func (b *state) restore(r BucketRow) error {
	*b = state{
		used: r.Used, rem: r.Rem, at: r.At, usedLimit: r.UsedLimit, window: r.Window, learned: r.Adaptive, excess: r.Excess,
		pausedUntil: r.PausedUntil, pausedByHand: r.PausedByHand, throttles: r.Throttles, pace: pace{r.PacedUntil, r.DrainsAt},
	}
	return b.unpackLog(r.Log)
}

func (h *chargeHistory) row() ChargeRow {
	return ChargeRow{h.since, h.flips, h.edits, h.reset, h.blockedFrom.calendar, h.blockedFrom.oneShot}
}

func historyFrom(r ChargeRow) *chargeHistory {
	return &chargeHistory{r.ID, r.Flips, r.Edits, r.LastReset, allowance{r.BlockedCalendar, r.BlockedOneShot}}
}

// Row returns the set's row.
func (s *Set) Row() SetRow {
	r := SetRow{Generation: s.generation}
	for i, b := range s.pool {
		row := s.states[i].row()
		row.Charge, row.LanePauses = b.history.row(), b.lanePauses
		r.Pool = append(r.Pool, row)
	}
	for _, b := range s.tenant {
		r.Tenant = append(r.Tenant, b.history.row())
	}
	for _, b := range s.keyed {
		r.Keyed = append(r.Keyed, b.history.row())
	}
	for _, c := range s.calendars {
		r.Calendars = append(r.Calendars, c.CalendarRow)
	}
	return r
}

// Restore fills a set that was just configured with the snapshot's policy. The row does not say which used tokens are
// leased, so the caller must then call Lend again for the live token leases.
func (s *Set) Restore(r SetRow, at Moment) error {
	if len(r.Pool) != len(s.pool) || len(r.Tenant) != len(s.tenant) || len(r.Keyed) != len(s.keyed) || len(r.Calendars) < len(s.calendars) {
		return errors.New("buckets are not those of the policy")
	}
	s.generation = r.Generation
	for i, row := range r.Pool {
		if err := s.states[i].restore(row); err != nil {
			return err
		}
		s.pool[i].history, s.pool[i].lanePauses = historyFrom(row.Charge), row.LanePauses
	}
	for i, row := range r.Tenant {
		s.tenant[i].history = historyFrom(row)
	}
	for i, row := range r.Keyed {
		s.keyed[i].history = historyFrom(row)
	}
	if err := s.restoreCalendars(r.Calendars, at); err != nil {
		return err
	}
	s.reindex()
	return nil
}

// Row returns the bucket's row.
func (s *Single) Row() BucketRow { return s.state.row() }

// Restore is the inverse of Row.
func (s *Single) Restore(r BucketRow) error { return s.state.restore(r) }

// Rows returns one row for each bucket.
func (a *Account) Rows() (rows []BucketRow) {
	for i := range a.states {
		rows = append(rows, a.states[i].row())
	}
	return rows
}

// RestoreAccount is the inverse of Account.Rows.
func (l Layout) RestoreAccount(num uint64, rows []BucketRow) (Account, error) {
	if len(rows) != len(l.tenant) {
		return Account{}, fmt.Errorf("%d buckets, the policy has %d", len(rows), len(l.tenant))
	}
	a := Account{num: num, states: make([]state, len(rows))}
	for i, row := range rows {
		if err := a.states[i].restore(row); err != nil {
			return Account{}, err
		}
	}
	return a, nil
}

// Snapshot is a point-in-time view of a set's keys and refund layers. Any goroutine may read it.
type Snapshot struct {
	pool   string
	keys   []keySnapshot
	layers collection.Tree[layer]
}

type keySnapshot struct {
	bucket string
	rows   collection.Tree[keyRow]
	logs   collection.Tree[keyLog]
	pauses collection.Tree[keyPause]
	limits collection.Tree[keyLimit]
	excess collection.Tree[keyExcess]
	payers collection.Tree[keyPayer]
}

// Snapshot returns a view whose rows name the pool. It copies no rows.
func (s *Set) Snapshot(pool string) Snapshot {
	snap := Snapshot{pool: pool, layers: collection.Clone(s.layers)}
	for _, b := range s.keyed {
		snap.keys = append(snap.keys, keySnapshot{
			b.name, collection.Clone(b.keys.rows), collection.Clone(b.keys.logs), collection.Clone(b.keys.pauses), collection.Clone(b.keys.limits),
			collection.Clone(b.keys.excess), collection.Clone(b.keys.payers),
		})
	}
	return snap
}

// Len returns the number of key and layer rows.
func (s Snapshot) Len() int {
	n := s.layers.Len()
	for _, k := range s.keys {
		n += k.rows.Len()
	}
	return n
}

// Keys yields the rows of all KEY buckets.
func (s Snapshot) Keys(yield func(KeyRow) bool) {
	more := true
	for i := 0; i < len(s.keys) && more; i++ {
		collection.Scan(s.keys[i].rows, func(r keyRow) bool {
			_, value, _ := strings.Cut(r.name, keySeparator)
			tenant := payerOf(s.keys[i].payers, r.name)
			var st state
			st.loadLog(s.keys[i].logs, &r)
			st.loadPause(s.keys[i].pauses, r.name)
			st.loadLearned(s.keys[i].limits, r.name)
			st.loadExcess(s.keys[i].excess, r.name)
			more = yield(KeyRow{
				Pool: s.pool, Bucket: s.keys[i].bucket, Tenant: tenant, Value: value, Used: r.used, Rem: r.rem, At: r.at, CheckAt: r.checkAt,
				Log: st.packLog(), PausedUntil: st.pausedUntil, Throttles: st.throttles, Adaptive: st.learned, Excess: st.excess,
			})
			return more
		})
	}
}

// Layers yields the refund layers.
func (s Snapshot) Layers(yield func(LayerRow) bool) {
	collection.Scan(s.layers, func(l layer) bool {
		bucket, key, _ := strings.Cut(l.bucket.name, keySeparator)
		keyTenant, keyValue, _ := strings.Cut(key, keySeparator)
		return yield(LayerRow{
			Pool: s.pool, Tenant: l.bucket.account, Bucket: bucket, KeyTenant: keyTenant, KeyValue: keyValue,
			Fence: l.fence, Tokens: l.tokens.whole, Fraction: l.tokens.fraction,
		})
	})
}

// RestoreKey adds a row of Snapshot.Keys.
func (s *Set) RestoreKey(r KeyRow) error {
	b := specNamed(s.keyed, r.Bucket)
	if b == nil {
		return fmt.Errorf("unknown KEY bucket %q", r.Bucket)
	}
	name := b.rowName(r.Tenant, r.Value)
	hash := hashKey(name)
	st := state{used: r.Used}
	if err := st.unpackLog(r.Log); err != nil {
		return err
	}
	b.keys.storeLog(hash, name, &st)
	b.keys.storeLearned(name, r.Adaptive)
	b.keys.storeExcess(name, r.Excess)
	if r.PausedUntil != 0 {
		b.keys.pauses.Set(keyPause{name, r.PausedUntil, r.Throttles})
	}
	b.keys.rows.Load(keyRow{hash: hash, name: name, used: r.Used, rem: r.Rem, at: r.At, checkAt: r.CheckAt})
	b.keys.checks.Set(keyCheck{r.CheckAt, hash})
	b.keys.count(name, r.Tenant)
	return nil
}

// RestoreLayer adds a row of Snapshot.Layers. For a TENANT bucket the view must be the tenant's.
func (v View) RestoreLayer(r LayerRow) error {
	tokens := amount{r.Tokens, r.Fraction}
	if r.KeyTenant != "" || r.KeyValue != "" {
		s, name := specNamed(v.set.keyed, r.Bucket), keyName(r.KeyTenant, r.KeyValue)
		if s == nil {
			return fmt.Errorf("unknown KEY bucket %q", r.Bucket)
		}
		layers := stack{s, s.keyID(name), s.keys.layered.Get(name)}
		layers.put(r.Fence, tokens)
		s.keys.setLayered(name, layers.sum)
		return nil
	}
	specs, states := v.set.pool, v.set.states
	if r.Tenant != 0 && v.account != nil {
		specs, states = v.numbers.specs, v.account.states // including a removed bucket, until the account is migrated
	}
	s := specNamed(specs, r.Bucket)
	if s == nil || (r.Tenant != 0 && (v.account == nil || v.account.num != r.Tenant)) {
		return fmt.Errorf("unknown bucket %q of tenant %d", r.Bucket, r.Tenant)
	}
	st := &states[s.index]
	layers := stack{s, bucketID{r.Tenant, s.name}, st.layered}
	layers.put(r.Fence, tokens)
	st.layered, st.hadLayers = layers.sum, true
	return nil
}
