package admission

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/usage"
)

// Image is an immutable snapshot of the state at one log index. It shares its rows with the state through copy-on-write
// trees, and any goroutine may read it.
type Image struct {
	header    Header
	policy    PolicyRow
	revisions []RevisionRow
	pools     []PoolRow
	editions  []EditionRow
	// perPool is in the order of pools.
	perPool []poolImage
	rows
}

// rows are an Image's clones of the trees. Items of large trees store a key prefix next to the row pointer,
// because a search that read every row on its path would miss the CPU cache.
type rows struct {
	overrides    collection.Tree[*overrideRow]
	tenants      collection.Tree[tenantItem]
	flows        collection.Tree[flowItem]
	dueQueues    collection.Tree[queueItem]
	pausedGroups collection.Tree[pausedGroup]
	jobs         *jobStore
	permits      collection.Tree[permitItem]
	parts        collection.Tree[partItem]
	ended        collection.Tree[endedItem]
	waiters      collection.Tree[*waiterRow]
	dones        collection.Tree[*doneRow]
}

// cloneRows clones the trees without copying a row.
func (s *State) cloneRows() rows {
	return rows{
		overrides:    collection.Clone(s.overrides),
		tenants:      collection.Clone(s.tenants),
		flows:        collection.Clone(s.fair.flows),
		dueQueues:    collection.Clone(s.due.dueQueues),
		pausedGroups: collection.Clone(s.due.pausedGroups),
		jobs:         s.due.jobs.snapshot(),
		permits:      collection.Clone(s.permits.live),
		parts:        collection.Clone(s.permits.parts),
		ended:        collection.Clone(s.permits.ended),
		waiters:      collection.Clone(s.waiters.rows),
		dones:        collection.Clone(s.dones),
	}
}

// poolImage is the snapshot of a pool's buckets, request IDs, events and records.
type poolImage struct {
	name    string
	num     uint32
	buckets limit.Snapshot
	turns   collection.Tree[TurnRow]
	seen    idempotency.Snapshot
	events  *eventlog.Snapshot // nil if events were never enabled
	// usage and finished are nil unless the policy enables them.
	usage    *usage.Snapshot
	finished *finished.Snapshot
	// These indexes are used only to list jobs. They are not exported as rows.
	ordered     collection.Tree[orderedJob]
	named       collection.Tree[*tenant]
	deadLetters jobTree
}

func (p *pool) image(jobs *jobStore) poolImage {
	im := poolImage{
		name: p.name, num: p.num, buckets: p.buckets.Snapshot(p.name), turns: collection.Clone(p.values.rows), seen: p.seen.Snapshot(),
		ordered: collection.Clone(p.ordered), named: collection.Clone(p.named), deadLetters: p.deadLetters.snapshot(jobs),
	}
	if p.events.Exists() {
		im.events = new(p.events.Snapshot())
	}
	if p.usage.Enabled() {
		im.usage = p.usage.Snapshot()
	}
	if p.finished.Enabled() {
		im.finished = p.finished.Snapshot()
	}
	return im
}

// Header is the part of an Image that is not rows.
type Header struct {
	Index       uint64
	T           Instant
	W           Wall
	LeaseOffset time.Duration
	Epoch       uint16
	// Grants and Seq are the counters behind fences and queue positions. Pools is the last number given to
	// a pool.
	Grants int64
	Seq    uint64
	Pools  uint32
	// Revision and AppliedAt are those of the policy.
	Revision  int64
	AppliedAt Wall
	// FeatureLevel 0 means Level1.
	FeatureLevel FeatureLevel
	Clock        ClockRow
	Memory       MemoryRow
	// Secret is that of State.Secret.
	Secret string
}

// Snapshot returns an Image of the current state. It shares rows with the state, which copies them on its
// next write.
func (s *State) Snapshot() *Image {
	im := &Image{
		header: Header{
			Index: s.index, T: s.t, W: s.w, LeaseOffset: s.leaseOffset, Epoch: s.epoch,
			Grants: s.grants, Seq: s.seq, Pools: s.pools.nums, Revision: s.revision, AppliedAt: s.appliedAt,
			FeatureLevel: s.featureLevel, Clock: s.jumps, Memory: s.memory.MemoryRow, Secret: s.secret,
		},
		policy:    PolicyRow{s.policy, s.draining, s.appliedBy, s.moves},
		revisions: s.revisions,
		rows:      s.cloneRows(),
	}
	for _, p := range s.pools.list {
		im.pools, im.perPool = append(im.pools, p.row()), append(im.perPool, p.image(im.jobs))
		im.editions = append(im.editions, p.editionRows()...)
	}
	s.version++
	return im
}

// Header returns the image's clocks and counters.
func (im *Image) Header() Header { return im.header }

// Rows returns the image's rows in the order that Restore needs: the policy, earlier revisions, pools, editions, runtime
// overrides, keys, turns, tenants, paused groups, flows, queues, jobs, permits, batch parts, refund layers, waiters,
// ended permits, request IDs, done dedupe keys and receipts, and last the event streams, the usage ledgers and the
// finished jobs. The order within each kind is deterministic too.
func (im *Image) Rows() iter.Seq[Row] {
	return im.rowsWith(func(e *dueJob) Row { return e.export() })
}

// Stream is Rows for callers that keep no row: each job is a *JobRow that the next one overwrites. Otherwise
// millions of jobs would produce as much garbage as the state is large.
func (im *Image) Stream() iter.Seq[Row] {
	var row JobRow
	return im.rowsWith(func(e *dueJob) Row {
		row = e.export()
		return &row
	})
}

// Len returns the number of rows.
func (im *Image) Len() int64 {
	n := 1 + len(im.revisions) + len(im.pools) + len(im.editions) + im.overrides.Len() + im.tenants.Len() + im.pausedGroups.Len() + im.flows.Len() +
		im.dueQueues.Len() + im.jobs.Len() + im.permits.Len() + im.parts.Len() + im.waiters.Len() + im.ended.Len() + im.dones.Len()
	for _, p := range im.perPool {
		n += p.buckets.Len() + p.turns.Len() + p.seen.Len() + p.countRecords()
		if p.events != nil {
			n += 1 + p.events.Len()
		}
	}
	return int64(n)
}

func (im *Image) rowsWith(job func(*dueJob) Row) iter.Seq[Row] {
	byNum := slices.SortedFunc(slices.Values(im.perPool), func(a, b poolImage) int { return cmp.Compare(a.num, b.num) })
	return func(yield func(Row) bool) {
		_ = yield(im.policy) &&
			all(im.revisions, yield) &&
			all(im.pools, yield) &&
			all(im.editions, yield) &&
			exportAll(im.overrides, yield, (*overrideRow).export) &&
			exportPools(im.perPool, yield, (*poolImage).exportKeys) &&
			exportPools(im.perPool, yield, (*poolImage).exportTurns) &&
			exportAll(im.tenants, yield, tenantItem.export) &&
			exportAll(im.pausedGroups, yield, pausedGroup.export) &&
			exportAll(im.flows, yield, flowItem.export) &&
			exportAll(im.dueQueues, yield, im.exportQueue) &&
			exportSeq(im.jobs.all, yield, job) &&
			exportAll(im.permits, yield, permitItem.export) &&
			exportAll(im.parts, yield, partItem.export) &&
			exportPools(byNum, yield, (*poolImage).exportLayers) &&
			exportAll(im.waiters, yield, (*waiterRow).export) &&
			exportAll(im.ended, yield, endedItem.export) &&
			exportPools(byNum, yield, (*poolImage).exportRequests) &&
			exportAll(im.dones, yield, (*doneRow).export) &&
			exportPools(byNum, yield, (*poolImage).exportReceipts) &&
			exportPools(im.perPool, yield, (*poolImage).exportStream) &&
			exportPools(im.perPool, yield, (*poolImage).exportRecords)
	}
}

func all[R Row](rows []R, yield func(Row) bool) bool {
	for _, r := range rows {
		if !yield(r) {
			return false
		}
	}
	return true
}

// exportAll yields every row of a tree, and reports whether to continue.
func exportAll[T any, R Row](tree collection.Tree[T], yield func(Row) bool, export func(T) R) bool {
	return exportSeq(func(visit func(T) bool) { collection.Scan(tree, visit) }, yield, export)
}

func exportSeq[T any, R Row](items iter.Seq[T], yield func(Row) bool, export func(T) R) bool {
	for item := range items {
		if !yield(export(item)) {
			return false
		}
	}
	return true
}

func exportPools(pools []poolImage, yield func(Row) bool, export func(*poolImage, func(Row) bool) bool) bool {
	for i := range pools {
		if !export(&pools[i], yield) {
			return false
		}
	}
	return true
}

// Digest returns a hash of the image's content. Replicas that have applied the same log entries have the same digest.
func (im *Image) Digest() uint64 {
	h := fnv.New64a()
	header, _, _ := strings.Cut(fmt.Sprintf("%+v", im.header), " Secret:") // a digest is not confidential
	// The replacements below leave out newer fields while they are unset, so that older states keep their digests.
	header = strings.TrimSuffix(header, fmt.Sprintf(" Memory:%+v", MemoryRow{}))
	header = strings.Replace(header, " InheritedBacklog:0 InheritedRest:0", "", 1)
	fmt.Fprintln(h, strings.Replace(header+"}", fmt.Sprintf(" Clock:%+v", ClockRow{}), "", 1))
	for row := range im.Rows() {
		switch row := row.(type) {
		case PolicyRow:
			policy.Describe(h, row.Policy)
			fmt.Fprintln(h, "draining")
			policy.Describe(h, row.Draining)
			fmt.Fprint(h, row.AppliedBy)
			for _, m := range row.Moves {
				fmt.Fprintf(h, "%+v\n", m)
			}
		case RevisionRow:
			fmt.Fprintf(h, "%d %d %s", row.Revision, row.AppliedAt, row.AppliedBy)
			policy.Describe(h, row.Policy)
		case EditionRow:
			fmt.Fprintf(h, "%T %s %d %d %d ", row, row.Pool, row.Number, row.Until, row.OpenLanes)
			policy.Describe(h, Policy{Pools: []PoolPolicy{row.Policy}})
		case PutRow:
			fmt.Fprintf(h, "%T %s ", row, row.Pool)
			policy.DescribeTenant(h, row.Tenant)
		case FlowRow: // FlowRow and JobRow are hashed under the type names that earlier releases used
			fmt.Fprintln(h, strings.Replace(fmt.Sprintf("admission.DemandRow %+v", row), " AskingSince:0 TimedOutAt:0}", "}", 1))
		case JobRow:
			text := strings.Replace(fmt.Sprintf("admission.EntryRow %+v", row), " ThrottledEarlier:0}", "}", 1)
			text = strings.Replace(text, " Named:0 NamedDelay:0 Hurried:false}", "}", 1)
			text = strings.Replace(text, " RerunCadence:{Name: Base:0s Factor:0 Max:0s} RerunSeq:0}", "}", 1)
			text = strings.Replace(text, " Throttled:0}", "}", 1)
			text = strings.Replace(text, " NoRerun:false", "", 1)
			text = strings.Replace(text, " OrderSeq:0}", "}", 1)
			text = strings.Replace(text, " SentBack:false}", "}", 1)
			text = strings.Replace(text, " UnreadKeys:false QueueKeys:}", "}", 1)
			fmt.Fprintln(h, strings.Replace(text, " Repeated:false", "", 1))
		case QueueRow, WaiterRow:
			text := strings.Replace(fmt.Sprintf("%T %+v", row, row), " Value: ReviewAt:0}", "}", 1)
			text = strings.Replace(text, fmt.Sprintf(" Ticket:%+v}", TicketRow{}), "}", 1)
			text = strings.Replace(text, " Lags:false}", "}", 1)
			text = strings.Replace(text, " Prepaid:}", "}", 1)
			text = strings.Replace(text, " ReleaseOptional:false RatePercent:0 CostIfLost:0 CostsIfLost:}", "}", 1)
			text = strings.Replace(text, " Since:0}", "}", 1)
			text = strings.Replace(text, " FreedAt:0}", "}", 1)
			if _, ok := row.(WaiterRow); ok {
				text = strings.Replace(text, " ParkedOn:}", "}", 1)
			}
			fmt.Fprintln(h, text)
		case PoolRow:
			text := strings.Replace(fmt.Sprintf("%T %+v", row, row), " Edition:0 Removed:false", "", 1)
			text = strings.Replace(text, " Deletions:[]", "", 1)
			text = strings.Replace(text, " MinShares:[]", "", 1)
			text = strings.Replace(text, " Resumes:[]", "", 1)
			text = strings.Replace(text, " RemovedKeys:[] RemovedMeters:[]", "", 1)
			text = strings.Replace(text, " RequeueFrom:0}", "}", 1)
			text = strings.ReplaceAll(text, " Depth:0}", "}")
			text = strings.ReplaceAll(text, " FullCallsGo:false}", "}")
			text = strings.ReplaceAll(text, " ShortCallAt:0}", "}")
			text = strings.ReplaceAll(text, fmt.Sprintf(" CategoryLease:%+v}", PollLeaseRow{}), "}")
			fmt.Fprintln(h, strings.Replace(text, " RolloutFrom: BusyPeriods:[] SealedAt:0}", "}", 1))
		case TenantRow:
			text := strings.Replace(fmt.Sprintf("%T %+v", row, row), " ClaimsCapped:false", "", 1)
			text = strings.Replace(text, " AwaitsMemory:false", "", 1)
			text = strings.Replace(text, " Edition:0", "", 1)
			text = strings.Replace(text, fmt.Sprintf(" Sweep:%+v}", SweepRow{}), "}", 1)
			text = strings.Replace(text, " Periods:[]}", "}", 1)
			fmt.Fprintln(h, strings.ReplaceAll(text, " Refunded:0}", "}"))
		case PermitRow, PartRow:
			text := strings.Replace(fmt.Sprintf("%T %+v", row, row), " Prepaid:}", "}", 1)
			text = strings.Replace(text, " Receipt:false}", "}", 1)
			text = strings.Replace(text, " Call:0 CallCategory:}", "}", 1)
			fmt.Fprintln(h, strings.Replace(text, " Overdue:false Exclusive:false LostSlot:false RatePercent:0 CostIfLost:0 CostsIfLost: LedgerKeys:}", "}", 1))
		case EndedRow:
			if row.Settlement != nil { // by value, not by address
				fmt.Fprint(h, strings.Replace(fmt.Sprintf("%+v ", *row.Settlement), " Prepaid:}", "}", 1))
				row.Settlement = nil
			}
			fmt.Fprintln(h, strings.Replace(fmt.Sprintf("%T %+v", row, row), " Settlement:<nil>}", "}", 1))
		case StreamRow:
			fmt.Fprintln(h, strings.Replace(fmt.Sprintf("%T %+v", row, row), " Gaps:0}", "}", 1))
		case EventRow:
			fmt.Fprintln(h, strings.Replace(fmt.Sprintf("%T %+v", row, row), " LimitChange:<nil>}", "}", 1))
		case FinishedRow:
			text := strings.Replace(fmt.Sprintf("%T %+v", row, row), " Throttles:0 ", " ", 1)
			fmt.Fprintln(h, strings.Replace(text, " Lane: EarlierCode:}}", "}}", 1))
		case TurnRow:
			fmt.Fprintln(h, strings.Replace(fmt.Sprintf("%T %+v", row, row), " Credits: Owed:}", "}", 1))
		case KeyRow:
			fmt.Fprintf(h, "%T %v\n", row, limit.KeyRow(row))
		case RequestRow, ReceiptRow: // without the fields of level 3, unless they are set
			fmt.Fprintln(h, strings.Replace(fmt.Sprintf("%T %+v", row, row), " Owner: RetryFor:0s}", "}", 1))
		default:
			fmt.Fprintf(h, "%T %+v\n", row, row)
		}
	}
	return h.Sum64()
}
