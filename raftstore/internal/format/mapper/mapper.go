// Package mapper copies fields between the types of package admission and their storage
// messages. goverter generates the functions in mapper_gen.go from the declarations here.
//
// Fields are matched by name, and generation fails if a target field has no source. Each type is mapped in both
// directions, so a field added on only one side fails it. To store a new field, add it to both types and run make
// generate. Generation does not check the hand-written mappings, so add the field there too: the OrNil functions
// in extend.go, and LaneRow and TrackRow in package format's rowparts.go.
//
// A result shares the slices and maps of its source where their types are the same.
package mapper

import (
	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

//go:generate ../../../../bin/tools/goverter gen .
//go:generate go run ./realias ../../../../admission mapper_gen.go

// Mappers declares the generated functions. Nothing implements it.
//
// goverter:converter
// goverter:output:format function
// goverter:output:file ./mapper_gen.go
// goverter:matchIgnoreCase
// goverter:ignoreUnexported
// goverter:skipCopySameType
// goverter:useZeroValueOnPointerInconsistency
// goverter:useUnderlyingTypeMethods
// goverter:enum no
// goverter:extend calendarOrNil tokenShareOrNil batchOrNil chargeOrNil sweepOrNil clockOrNil memoryOrNil LeaseOrNil parkingOrNil usageOrNil finishedJobsOrNil
// goverter:extend blameOrNil breakerOrNil ticketOrNil
// goverter:extend (widen|narrow).*
type Mappers interface {
	// Operations.

	AcquireToStorage(*admission.Acquire) *storagev1.Acquire
	AcquireFromStorage(*storagev1.Acquire) *admission.Acquire
	ReleaseToStorage(*admission.Release) *storagev1.Release
	ReleaseFromStorage(*storagev1.Release) *admission.Release
	LeaseShareToStorage(*admission.LeaseShare) *storagev1.LeaseShare
	LeaseShareFromStorage(*storagev1.LeaseShare) *admission.LeaseShare
	ReportDemandToStorage(*admission.ReportDemand) *storagev1.ReportDemand
	ReportDemandFromStorage(*storagev1.ReportDemand) *admission.ReportDemand
	RedriveToStorage(*admission.Redrive) *storagev1.Redrive
	RedriveFromStorage(*storagev1.Redrive) *admission.Redrive
	PurgeDeadToStorage(*admission.PurgeDead) *storagev1.PurgeDead
	PurgeDeadFromStorage(*storagev1.PurgeDead) *admission.PurgeDead
	CancelEntriesToStorage(*admission.CancelEntries) *storagev1.CancelEntries
	CancelEntriesFromStorage(*storagev1.CancelEntries) *admission.CancelEntries
	RunNowToStorage(*admission.RunNow) *storagev1.RunNow
	RunNowFromStorage(*storagev1.RunNow) *admission.RunNow
	// goverter:map Retry | retryOrNil
	LanePolicyToStorage(admission.LanePolicy) *storagev1.LanePolicy
	PublishToStorage(*admission.Publish) *storagev1.Publish
	PublishFromStorage(*storagev1.Publish) *admission.Publish
	DeleteConsumerToStorage(*admission.DeleteConsumer) *storagev1.DeleteConsumer
	DeleteConsumerFromStorage(*storagev1.DeleteConsumer) *admission.DeleteConsumer
	DeleteTenantToStorage(*admission.DeleteTenant) *storagev1.DeleteTenant
	DeleteTenantFromStorage(*storagev1.DeleteTenant) *admission.DeleteTenant
	UpdateTenantToStorage(*admission.UpdateTenant) *storagev1.UpdateTenant
	UpdateTenantFromStorage(*storagev1.UpdateTenant) *admission.UpdateTenant
	UnscheduleToStorage(admission.Unschedule) *storagev1.Unschedule
	UnscheduleFromStorage(*storagev1.Unschedule) admission.Unschedule
	DetachToStorage(admission.Detach) *storagev1.Detach
	DetachFromStorage(*storagev1.Detach) admission.Detach
	SetMemoryBudgetToStorage(admission.SetMemoryBudget) *storagev1.SetMemoryBudget
	SetMemoryBudgetFromStorage(*storagev1.SetMemoryBudget) admission.SetMemoryBudget
	UpgradeToStorage(admission.Upgrade) *storagev1.Upgrade
	UpgradeFromStorage(*storagev1.Upgrade) admission.Upgrade
	TermStartToStorage(admission.TermStart) *storagev1.TermStart
	TermStartFromStorage(*storagev1.TermStart) admission.TermStart
	ApplyPolicyToStorage(admission.ApplyPolicy) *storagev1.ApplyPolicy
	ApplyPolicyFromStorage(*storagev1.ApplyPolicy) admission.ApplyPolicy
	SetBillingPeriodToStorage(*admission.SetBillingPeriod) *storagev1.SetBillingPeriod
	SetBillingPeriodFromStorage(*storagev1.SetBillingPeriod) *admission.SetBillingPeriod
	CreditBucketToStorage(*admission.CreditBucket) *storagev1.CreditBucket
	CreditBucketFromStorage(*storagev1.CreditBucket) *admission.CreditBucket
	CorrectUsageToStorage(*admission.CorrectUsage) *storagev1.CorrectUsage
	CorrectUsageFromStorage(*storagev1.CorrectUsage) *admission.CorrectUsage
	MovePoolToStorage(*admission.MovePool) *storagev1.MovePool
	MovePoolFromStorage(*storagev1.MovePool) *admission.MovePool
	RevokeToStorage(*admission.Revoke) *storagev1.Revoke
	RevokeFromStorage(*storagev1.Revoke) *admission.Revoke
	PauseToStorage(admission.Pause) *storagev1.Pause
	PauseFromStorage(*storagev1.Pause) admission.Pause
	PutTenantsToStorage(*admission.PutTenants) *storagev1.PutTenants
	// goverter:useEmptyOnNil:slice
	PutTenantsFromStorage(*storagev1.PutTenants) *admission.PutTenants
	TakeToStorage(*admission.Take) *storagev1.Take
	// goverter:useEmptyOnNil:slice
	TakeFromStorage(*storagev1.Take) *admission.Take
	RenewToStorage(*admission.Renew) *storagev1.Renew
	// goverter:useEmptyOnNil:slice
	RenewFromStorage(*storagev1.Renew) *admission.Renew
	// goverter:map Jobs Entries
	ScheduleToStorage(*admission.Schedule) *storagev1.Schedule
	// goverter:useEmptyOnNil:slice
	// goverter:map Entries Jobs
	ScheduleFromStorage(*storagev1.Schedule) *admission.Schedule
	// goverter:map Node | nodeOrNil
	NextDueToStorage(*admission.NextDue) *storagev1.NextDue
	NextDueFromStorage(*storagev1.NextDue) *admission.NextDue
	// goverter:autoMap Consumer
	CommitOffsetToStorage(*admission.CommitOffset) *storagev1.CommitOffset
	// goverter:map . Consumer | consumerOfCommit
	CommitOffsetFromStorage(*storagev1.CommitOffset) *admission.CommitOffset

	// Snapshot rows.

	PolicyRowToStorage(admission.PolicyRow) *storagev1.PolicyRow
	PolicyRowFromStorage(*storagev1.PolicyRow) admission.PolicyRow
	RevisionRowToStorage(admission.RevisionRow) *storagev1.RevisionRow
	RevisionRowFromStorage(*storagev1.RevisionRow) admission.RevisionRow
	PutRowToStorage(admission.PutRow) *storagev1.PutRow
	PutRowFromStorage(*storagev1.PutRow) admission.PutRow
	TenantRowToStorage(admission.TenantRow) *storagev1.TenantRow
	TenantRowFromStorage(*storagev1.TenantRow) admission.TenantRow
	EditionRowToStorage(admission.EditionRow) *storagev1.EditionRow
	EditionRowFromStorage(*storagev1.EditionRow) admission.EditionRow
	PausedGroupRowToStorage(admission.PausedGroupRow) *storagev1.PausedGroupRow
	PausedGroupRowFromStorage(*storagev1.PausedGroupRow) admission.PausedGroupRow
	TurnRowToStorage(admission.TurnRow) *storagev1.TurnRow
	TurnRowFromStorage(*storagev1.TurnRow) admission.TurnRow
	QueueRowToStorage(admission.QueueRow) *storagev1.QueueRow
	QueueRowFromStorage(*storagev1.QueueRow) admission.QueueRow
	PermitRowToStorage(admission.PermitRow) *storagev1.PermitRow
	PermitRowFromStorage(*storagev1.PermitRow) admission.PermitRow
	PartRowToStorage(admission.PartRow) *storagev1.PartRow
	PartRowFromStorage(*storagev1.PartRow) admission.PartRow
	LayerRowToStorage(admission.LayerRow) *storagev1.LayerRow
	LayerRowFromStorage(*storagev1.LayerRow) admission.LayerRow
	EndedRowToStorage(admission.EndedRow) *storagev1.EndedRow
	EndedRowFromStorage(*storagev1.EndedRow) admission.EndedRow
	WaiterRowToStorage(admission.WaiterRow) *storagev1.WaiterRow
	WaiterRowFromStorage(*storagev1.WaiterRow) admission.WaiterRow
	ReceiptRowToStorage(admission.ReceiptRow) *storagev1.ReceiptRow
	ReceiptRowFromStorage(*storagev1.ReceiptRow) admission.ReceiptRow
	StreamRowToStorage(admission.StreamRow) *storagev1.StreamRow
	StreamRowFromStorage(*storagev1.StreamRow) admission.StreamRow
	OpenPauseRowToStorage(admission.OpenPauseRow) *storagev1.OpenPauseRow
	OpenPauseRowFromStorage(*storagev1.OpenPauseRow) admission.OpenPauseRow
	UsageDayRowToStorage(admission.UsageDayRow) *storagev1.UsageDayRow
	UsageDayRowFromStorage(*storagev1.UsageDayRow) admission.UsageDayRow
	UsageRowToStorage(admission.UsageRow) *storagev1.UsageRow
	UsageRowFromStorage(*storagev1.UsageRow) admission.UsageRow
	UsageResetRowToStorage(admission.UsageResetRow) *storagev1.UsageResetRow
	UsageResetRowFromStorage(*storagev1.UsageResetRow) admission.UsageResetRow
	FinishedRowToStorage(admission.FinishedRow) *storagev1.FinishedRow
	FinishedRowFromStorage(*storagev1.FinishedRow) admission.FinishedRow
	DoneRowToStorage(admission.DoneRow) *storagev1.DoneRow
	DoneRowFromStorage(*storagev1.DoneRow) admission.DoneRow
	RequestRowToStorage(admission.RequestRow) *storagev1.RequestRow
	// goverter:useEmptyOnNil:slice
	RequestRowFromStorage(*storagev1.RequestRow) admission.RequestRow
	// goverter:autoMap Consumer
	ConsumerRowToStorage(admission.ConsumerRow) *storagev1.ConsumerRow
	// goverter:map . Consumer | consumerOfRow
	ConsumerRowFromStorage(*storagev1.ConsumerRow) admission.ConsumerRow
	// goverter:autoMap Event
	// goverter:map Event.EventSpec Spec
	EventRowToStorage(admission.EventRow) *storagev1.EventRow
	// goverter:map . Event | eventOfRow
	EventRowFromStorage(*storagev1.EventRow) admission.EventRow

	// Rows whose messages the caller reuses. A Fill function leaves a list as it is if the
	// source has none, so the caller clears the message first.

	// goverter:update m
	FillKeyRow(m *storagev1.KeyRow, source admission.KeyRow)
	KeyRowFromStorage(*storagev1.KeyRow) admission.KeyRow
	// goverter:update m
	// goverter:ignore Retry Rerun Cadence RerunCadence
	FillEntryRow(m *storagev1.EntryRow, source *admission.JobRow)
	EntryRowFromStorage(*storagev1.EntryRow) admission.JobRow
	// goverter:update m
	FillRetryPolicy(m *storagev1.RetryPolicy, source admission.RetryPolicy)

	// Package format maps the ignored fields by hand, to omit zero values and check the lengths of arrays.

	// goverter:ignore Lanes Tracks
	PoolRowToStorage(admission.PoolRow) *storagev1.PoolRow
	// goverter:ignore Lanes Tracks
	PoolRowFromStorage(*storagev1.PoolRow) admission.PoolRow
	// goverter:ignore Tags Rems Totals Seats
	DemandRowToStorage(admission.FlowRow) *storagev1.DemandRow
	// goverter:ignore Tags Rems Totals Seats
	DemandRowFromStorage(*storagev1.DemandRow) admission.FlowRow
	// goverter:ignore FormatVersion Results
	HeaderToStorage(admission.Header) *storagev1.SnapshotHeader
	HeaderFromStorage(*storagev1.SnapshotHeader) admission.Header

	// Parts of operations and rows. goverter generates the mappings of other parts itself, since they
	// need no settings and nothing calls them by name.

	// goverter:map Events.Enabled Events
	// goverter:map Events.MaxCount EventsMaxCount
	// goverter:map Events.MaxAge EventsMaxAge
	// goverter:map Fairness.Unit FairnessUnit
	// goverter:map Fairness.Protect FairnessProtect
	// goverter:map EnvoyOptions.Domain EnvoyDomain
	// goverter:map EnvoyOptions.DescriptorLimits EnvoyDescriptorLimits
	// goverter:map EnvoyOptions.OmitHeaders EnvoyOmitHeaders
	PoolPolicyToStorage(admission.PoolPolicy) *storagev1.PoolPolicy
	// goverter:map . Events | eventsOfPool
	// goverter:map . Fairness | fairnessOfPool
	// goverter:map . EnvoyOptions | envoyOptionsOfPool
	PoolPolicyFromStorage(*storagev1.PoolPolicy) admission.PoolPolicy
	// goverter:map WorkerID Worker
	AttemptToStorage(admission.Attempt) *storagev1.Attempt
	// goverter:map Worker WorkerID
	AttemptFromStorage(*storagev1.Attempt) admission.Attempt
	LeaseFromStorage(*storagev1.PollLeaseRow) admission.PollLeaseRow
	SeatRowToStorage(admission.QueueStateRow) *storagev1.SeatRow
	SeatRowFromStorage(*storagev1.SeatRow) admission.QueueStateRow
	EntrySpecToStorage(admission.JobSpec) *storagev1.EntrySpec
	CadencePolicyToStorage(admission.CadencePolicy) *storagev1.CadencePolicy
	BoundariesToStorage([]admission.Boundary) []*storagev1.Boundary
	BoundariesFromStorage([]*storagev1.Boundary) []admission.Boundary
}

// These read a struct whose fields are stored flat in its parent's message. They are variables
// because a goverter:map setting can name only what exists before generation.
//
// goverter:variables
// goverter:output:file ./mapper_gen.go
// goverter:matchIgnoreCase
// goverter:ignoreUnexported
// goverter:skipCopySameType
// goverter:useZeroValueOnPointerInconsistency
// goverter:useUnderlyingTypeMethods
// goverter:enum no
// goverter:extend (widen|narrow).*
var (
	consumerOfCommit func(*storagev1.CommitOffset) admission.Consumer
	consumerOfRow    func(*storagev1.ConsumerRow) admission.Consumer
	// goverter:map Spec EventSpec
	eventOfRow func(*storagev1.EventRow) admission.Event
	// goverter:map Events Enabled
	// goverter:map EventsMaxCount MaxCount
	// goverter:map EventsMaxAge MaxAge
	eventsOfPool func(*storagev1.PoolPolicy) admission.EventsPolicy
	// goverter:map FairnessUnit Unit
	// goverter:map FairnessProtect Protect
	fairnessOfPool func(*storagev1.PoolPolicy) admission.FairnessPolicy
	// goverter:map EnvoyDomain Domain
	// goverter:map EnvoyDescriptorLimits DescriptorLimits
	// goverter:map EnvoyOmitHeaders OmitHeaders
	envoyOptionsOfPool func(*storagev1.PoolPolicy) admission.EnvoyOptions
)
