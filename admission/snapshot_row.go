package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// Row is one row of an Image: a unit of replicated state, as Restore reads it. Only types of this
// package implement it.
type Row interface{ isRow() }

// PolicyRow is the current policy. Draining holds the removed pools and lanes that are not empty yet.
type PolicyRow struct {
	Policy   Policy
	Draining Policy
	// AppliedBy is as in RevisionRow.
	AppliedBy string
	Moves     []PoolMove
}

// PoolRow is a pool's state, apart from its policy.
type PoolRow struct {
	Name      string
	Num       uint32
	BucketIDs uint32
	Skipped   int64
	Swept     int64
	Expired   int64
	// Lanes and Buckets are in policy order, with draining lanes last. Buckets has the POOL buckets, and
	// Fair describes the TENANT buckets.
	Lanes   []LaneRow
	Buckets []BucketRow
	Fair    []ChargeRow
	// NewTenants is the state of the bucket behind limits.new_tenants_per_second.
	NewTenants BucketRow
	// Keyed describes the KEY buckets.
	Keyed     []ChargeRow
	Calendars []CalendarRow
	// Tracks are the lanes' additional sets of fair queues; see the track type. A lane's default track is in its
	// LaneRow.
	Tracks []TrackRow
	// Fronts has one FrontRow for each item of Buckets, in a pool with fairness.protect below level 3. Otherwise
	// it is empty.
	Fronts []FrontRow
	// ClassFronts replaces Fronts from level 3 on. It has one item for each lane, class and POOL bucket, nested in that
	// order.
	ClassFronts []FrontRow
	Sweep       SweepRow
	// RolloutFrom is the tenant at which the rollout of the pool's EditionRows continues. If Edition is 0, it is the first tenant
	// that still has the plans of the previous revision, or empty.
	RolloutFrom string
	BusyPeriods []BusyPeriodRow
	SealedAt    Wall
	// RequeueFrom is the hash of the first tenant whose work an edit, or a pause or resume of lanes, has yet to reach, or 0.
	RequeueFrom uint32
	// Edition numbers the current tenant settings. Removed means that the pool has drained, and its rows are being deleted.
	Edition   uint32
	Removed   bool
	Deletions []TenantDeletion
	// RemovedKeys and RemovedMeters are the names that earlier policies read and the current one does not, oldest first.
	RemovedKeys, RemovedMeters []string
	// MinShares are the accounts of the lanes with a min_share, by rank.
	MinShares []MinShareRow
	Resumes   []KeyResume
}

// SweepRow is the progress of a scan of jobs. A pool's or a tenant's scan requeues them after a change of its settings;
// a ClockRow's repairs due times. If Running, it identifies the next job to check.
type SweepRow struct {
	Running    bool
	Tenant     uint64
	Key        string
	Occurrence uint64
}

// PollLeaseRow is the stored record that a poll is waiting for a lane's or a flow's jobs; see reserve.Lease.
// Lacked has bit i set if the jobs lacked the POOL bucket with index i. LackedBeyond has such indexes from 32 on,
// in decimal.
type PollLeaseRow struct {
	Renewed, Until Instant
	Blocked        bool
	Lacked         uint32
	Slots          int64
	Spare          bool
	Polled         Instant
	LackedBeyond   Names
}

// ParkingRow identifies the window or one_shot bucket that a waiter or a job queue waits for outside the fair
// queue; see fair_park.go. Bucket is empty if there is none, or if a job queue waits for a KEY bucket (see
// QueueRow.ParkedOn).
type ParkingRow struct {
	Bucket string
	// Shared means that the bucket is a POOL bucket or, without a Bucket, that the work is in the line for a value.
	Shared bool
	// Need is the level at which the work is woken, and Seq breaks ties.
	Need   int64
	Seq    uint64
	Reason uint8
	// Value is the key value, if Bucket is a KEY bucket. ReviewAt is the wall time at which the work is checked again,
	// or 0.
	Value    string
	ReviewAt Wall
}

// TrackRow is the stored form of a track's fair queues; see the track type and fairqueue.Row. Category is the
// track's name. The arrays are indexed by classKind.
type TrackRow struct {
	Lane, Category                       string
	Floors, Tops, Shifts, Offsets, Steps [2]int64
	CategoryLease                        PollLeaseRow
	ShortCallAt                          Wall
	FullCallsGo                          bool
}

// FrontRow records how far the heaviest tenants have used a POOL bucket, for fairness.protect.
type FrontRow struct {
	Mark, Weight int64
	// Later is the tokens that lower lanes and classes have taken and that have not refilled yet, in 32nds of a token.
	Later int64
}

// LaneRow is a lane's state, apart from its policy. The arrays are indexed by classKind.
type LaneRow struct {
	Name   string
	Paused bool
	// Yielding means that the lane admits nothing new, in favour of higher lanes.
	Yielding bool
	Floors   [2]int64
	Tops     [2]int64
	Shifts   [2]int64
	// Offsets and Steps belong to the lane's default track, as in TrackRow. Clocks is lane.clocks: the fair
	// queueing virtual time that the lane's tracks share.
	Offsets, Steps, Clocks [2]int64
	Lease                  PollLeaseRow
	// ShortCallAt and FullCallsGo are those of the default track.
	ShortCallAt Wall
	FullCallsGo bool
}

// The stored state of buckets.
type (
	// BucketRow is the state of one bucket.
	BucketRow = limit.BucketRow
	// LanePauseRow is the pause of a POOL bucket for one lane and those below it.
	LanePauseRow = limit.LanePause
	// ChargeRow records since when a bucket has charged permits, and when its charge changed.
	ChargeRow = limit.ChargeRow
	// EditRow is a bucket's meter and categories before they changed.
	EditRow = limit.EditRow
	// CalendarRow is the current window of a calendar.
	CalendarRow = limit.CalendarRow
)

// TenantRow is a tenant of a pool.
type TenantRow struct {
	Num    uint64
	Pool   string
	ID     string
	Paused bool
	IdleAt Instant
	// Spare means that the tenant is idle and can be evicted: its state equals a new tenant's. It is kept so that
	// it does not count against limits.new_tenants_per_second if it returns.
	Spare   bool
	Buckets []BucketRow
	Periods []BillingPeriod
	Sweep   SweepRow
	// ClaimsCapped means that all its jobs are held for lack of memory, and AwaitsMemory that those of lower lanes are.
	ClaimsCapped bool
	AwaitsMemory bool
	// Edition is that of its PoolRow, or the Number of an EditionRow. Buckets follows that policy.
	Edition uint32
}

// KeyRow is the state of the KEY bucket of one tenant and value.
type KeyRow limit.KeyRow

// LayerRow is the part of a bucket's used tokens that belongs to one permit, which bounds refunds; see
// internal/limit/refund.go.
type LayerRow limit.LayerRow

// ReceiptRow is a remembered Schedule request ID or, with a Tenant, the key of a finished dedupe job.
type ReceiptRow struct {
	Pool   string
	Tenant string
	Key    string
	Digest uint64
	// Statuses holds one ScheduleStatus per job of the request, or 0.
	Statuses []byte
	At       Instant
	Seq      uint64
	// Owner and RetryFor are as in RequestRow.
	Owner    string
	RetryFor time.Duration
}

// PutRow is a tenant's runtime override.
type PutRow struct {
	Pool   string
	Tenant TenantPolicy
}

// FlowRow is the stored form of a flow: one tenant's work in one track of a lane. Tags are its places in the fair
// queues, and Rems the remainders of their division by Weight. Both are indexed by classKind.
type FlowRow struct {
	Tenant uint64
	Lane   string
	Tags   [2]int64
	Rems   [2]int64
	Weight int64
	// Lingers is when the flow's due jobs stop waiting for a full batch, or 0 if they are not waiting.
	Lingers Wall
	// UncappedAt is when a limit other than a pause last stopped holding the flow out of the fair queue, or 0. It is
	// recorded only in pools where a lane has a yield policy.
	UncappedAt Wall
	// Seats are the queue states by source: jobs, waiters, rate-only waiters and reported demand.
	Seats [4]QueueStateRow
	// Backlog is the reported demand, which expires at Reported in cluster time.
	Backlog  int64
	Reported Instant
	// Track is the name of the flow's track, or empty for the lane's default track.
	Track string
	// Totals is like Tags, but advanced by the tenant's grants in all tracks of the lane. It keeps a tenant that
	// uses several tracks to one fair share.
	Totals [2]int64
	// Credit is what fair queueing overcharged the flow and could not refund; it pays for the flow's next grants.
	// Estimate is the moving average of its grants' corrected amounts: slot time in microseconds, or with UnitCost the
	// actual costs since one was below its estimate. See fair_unit.go.
	Credit, Estimate int64
	// Marks are how far the flow has used each bucket under fairness.protect, by front.name.
	Marks Amounts
	// EntryArrival and PassedOver order the flow's first job among its tenant's waiters; see flow.givesWay.
	EntryArrival uint64
	PassedOver   bool
	Lease        PollLeaseRow
	// EntryTokensDue is when the flow's first job would have had the pool's tokens, as estimated when its tenant first
	// took a slot while the job waited. WaiterTokensDue is the same for its first waiter. Each is 0 if there is no
	// estimate.
	EntryTokensDue, WaiterTokensDue Instant
	// AskingSince is the start of the period in which the flow's waiters have timed out without a grant, and TimedOutAt
	// is when the last one timed out. Both are 0 if there is no such period. They are recorded only in pools with a
	// concurrent bucket; see repeatedWait.
	AskingSince, TimedOutAt Instant
}

// QueueStateRow is the stored form of a sourceState: whether one kind of a flow's work is in the fair queue, and
// where. Seat is the queueState.
type QueueStateRow struct {
	Seat   uint8
	Key    int64
	Seq    uint64
	WakeAt Instant
}

// QueueRow is a ready queue: one group's jobs in a route that have the same size bound and keys. The first is due.
type QueueRow struct {
	Tenant uint64
	Lane   string
	Route  string
	Group  string
	// Turn is the route's position in its flow's round-robin order, or 0 if this queue does not store it.
	Turn uint64
	// RipeFirst and RipeSeq are the position up to which the queue's jobs are counted as due.
	RipeFirst Wall
	RipeSeq   uint64
	// Track is as in FlowRow.
	Track string
	// Each job in the queue takes at least SizeLeast tokens of the meter SizeMeter, or has at least that cost if
	// SizeMeter is empty.
	SizeMeter string
	SizeLeast int64
	Parking   ParkingRow
	// LockKey and Keys are shared by all the queue's jobs, which may have more keys; see JobRow.UnreadKeys.
	// Follows means that the jobs wait for earlier ordered jobs, or for other runs of their keys.
	LockKey string
	Keys    Keys
	Follows bool
	// Arrival orders the queue among the other work that needs its keys. RecheckAt is when the queue is checked
	// again, Never if it has no timer, or 0 if it waits for no key. It waits for the request key that ParkedOn
	// names, or for its lock if ParkedOn is empty.
	Arrival   uint64
	RecheckAt Instant
	ParkedOn  string
	// FreedAt is when the queue last left the line for a key or a lock, or became ready with an ordered job, or 0.
	// It is recorded only in pools where a lane has a yield policy; see pool.agesByKey.
	FreedAt Instant
	// Since is when the queue's first job began to wait, or 0 below Level5.
	Since Instant
	// Lags means that the latest pause or resume of its group has yet to reach the queue.
	Lags   bool
	Ticket TicketRow
}

// PausedGroupRow is a paused group, which need not have jobs.
type PausedGroupRow struct {
	Tenant uint64
	Group  string
}

// JobRow is a job in any state.
type JobRow struct {
	Tenant        uint64
	Key           string
	Lane          string
	Route         string
	Category      string
	Group         string
	State         uint8
	Delayed       bool
	Relative      bool
	Given         int64
	GivenAttempts int32
	Due           Wall
	First         Wall
	Seq           uint64
	Attempts      int32
	Unstarted     uint8
	Throttles     uint8
	Retry         RetryPolicy // MaxAttempts is the job's own
	ClaimIndex    uint64
	ClaimPosition uint32
	// History is the latest failed attempts. DiedAt and BuriedAt are when it was dead-lettered, in wall and
	// cluster time, or 0.
	History  []Attempt
	DiedAt   Wall
	BuriedAt Instant
	Redriven bool
	CameDue  Wall // the original due time, if Redriven, SentBack or snoozed
	Letter   uint64
	Every    time.Duration
	Cadence  CadencePolicy // an empty Name means no cadence
	Behind   int32
	Resume   Wall
	Misses   int32
	Dedupe   bool
	// Rerun replaces the job when its claim ends, and is due at RerunDue. An empty Key means that there is no rerun.
	Rerun    JobSpec
	RerunDue Wall
	// Track is as in FlowRow. The next four fields come from the job's JobSpec.
	Track      string
	Cost       int64
	Costs      Amounts
	DeadlineAt Wall
	DeadlineIn time.Duration
	// SizeMeter and SizeLeast are those of its QueueRow.
	SizeMeter string
	SizeLeast int64
	// Follows is as in QueueRow. The other fields in this group come from the job's JobSpec.
	LockKey                         string
	Keys                            Keys
	MaxHold                         time.Duration
	Ordered, CatchUpLatest, Follows bool
	// Repeated means that a recurring job is past its first occurrence. It is not set below Level4.
	Repeated bool
	// UnreadKeys means that the job's queue is selected by QueueKeys instead of Keys, because no bucket reads the job's
	// other keys.
	UnreadKeys bool
	QueueKeys  Keys
	// SentBack means that the job was throttled or overloaded on an adaptive key, and so was moved behind that
	// key's other jobs. First was set to the time of that retry; see due_throttle.go.
	SentBack bool
	// OrderSeq is the Seq at which a dead letter keeps its place among the ordered jobs, or 0.
	OrderSeq uint64
	// Throttled counts the job's 429s in a row, from Level8.
	Throttled uint32
	// RerunCadence is the cadence that Rerun names, as it was at the time of that call.
	RerunCadence CadencePolicy
	// RerunSeq is Rerun's place in the job's order, or 0.
	RerunSeq uint64
	// Named is the kind of release that set First: 1 for a snooze, 2 for DONE, or 0. NamedDelay is its delay in seconds, or -1
	// if it named a time.
	Named      uint8
	NamedDelay int32
	// Hurried means that a RunNow arrived during the claim.
	Hurried bool
	// ThrottledEarlier counts the run's 429s before those in Throttled, from Level10.
	ThrottledEarlier uint32
}

func (PolicyRow) isRow()      {}
func (RevisionRow) isRow()    {}
func (EditionRow) isRow()     {}
func (PoolRow) isRow()        {}
func (TenantRow) isRow()      {}
func (KeyRow) isRow()         {}
func (PutRow) isRow()         {}
func (FlowRow) isRow()        {}
func (QueueRow) isRow()       {}
func (PausedGroupRow) isRow() {}
func (JobRow) isRow()         {}
func (LayerRow) isRow()       {}
func (ReceiptRow) isRow()     {}

// StreamRow is the stream of a pool that has or had events. It precedes the stream's other rows.
type StreamRow struct {
	Pool string
	// First is the first offset that has not expired. Each from there on has an EventRow, except the number in Gaps,
	// whose tenants were deleted.
	First, Gaps uint64
}

// EventRow is a retained event.
type EventRow struct {
	Pool  string
	Event Event
}

// ConsumerRow is a consumer of a stream.
type ConsumerRow struct {
	Pool     string
	Consumer Consumer
}

// OpenPauseRow is a bucket's pause whose end is still to be reported as an event.
type OpenPauseRow struct {
	Pool, Tenant, Bucket string
	Until                Instant
}

func (StreamRow) isRow()    {}
func (EventRow) isRow()     {}
func (ConsumerRow) isRow()  {}
func (OpenPauseRow) isRow() {}
