package convert

import (
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var Reasons = map[admission.Reason]admitv1.Reason{
	admission.NeverGrantable: admitv1.Reason_REASON_NEVER_GRANTABLE,
	admission.Duplicate:      admitv1.Reason_REASON_DUPLICATE,
	admission.Paused:         admitv1.Reason_REASON_PAUSED,
	admission.Blocked:        admitv1.Reason_REASON_BLOCKED,
	admission.Exhausted:      admitv1.Reason_REASON_EXHAUSTED,
	admission.QueueFull:      admitv1.Reason_REASON_QUEUE_FULL,
	admission.Cardinality:    admitv1.Reason_REASON_CARDINALITY,
	admission.BatchOnly:      admitv1.Reason_REASON_BATCH_ONLY,
	admission.TenantCap:      admitv1.Reason_REASON_TENANT_CAP,
	admission.LaneCap:        admitv1.Reason_REASON_LANE_CAP,
	admission.NodeCap:        admitv1.Reason_REASON_NODE_CAP,
	admission.LockBusy:       admitv1.Reason_REASON_LOCK_BUSY,
	admission.TenantRate:     admitv1.Reason_REASON_TENANT_RATE,
	admission.LaneYield:      admitv1.Reason_REASON_LANE_YIELD,
	admission.ProviderPaused: admitv1.Reason_REASON_PROVIDER_PAUSED,
	admission.PoolCap:        admitv1.Reason_REASON_POOL_CAP,
	admission.PoolRate:       admitv1.Reason_REASON_POOL_RATE,
	admission.ReclaimWait:    admitv1.Reason_REASON_RECLAIM_WAIT,
	admission.CycleCap:       admitv1.Reason_REASON_CYCLE_CAP,
	admission.BatchFull:      admitv1.Reason_REASON_BATCH_FULL,
	admission.KeyRate:        admitv1.Reason_REASON_KEY_RATE,
	admission.FairShare:      admitv1.Reason_REASON_FAIR_SHARE,
	admission.KeyCap:         admitv1.Reason_REASON_KEY_CAP,
	admission.KeyPaused:      admitv1.Reason_REASON_KEY_PAUSED,
	admission.WorkerWait:     admitv1.Reason_REASON_WORKER_WAIT,
}

// written pairs an admission.Shedding, the pool status that accompanies a response, with its API message.
type written struct {
	of *admission.Shedding
	as *admitv1.Shedding
}

// lastShown caches the latest conversion by ShowShedding. The responses to one log entry are converted at about
// the same time, and most of them point to the same admission.Shedding.
var lastShown atomic.Pointer[written]

// ShowShedding is WriteShedding with a one-item cache. Several responses may share the result, so
// it must not be modified.
func ShowShedding(s *admission.Shedding) *admitv1.Shedding {
	if last := lastShown.Load(); last != nil && last.of == s {
		return last.as
	}
	out := WriteShedding(s)
	lastShown.Store(&written{s, out})
	return out
}

// SetTraffic adds a tenant's traffic to *field. It makes a copy, because other tenants' responses
// may share the Shedding.
func SetTraffic(field **admitv1.Shedding, row *admitv1.TenantTraffic) {
	if s := *field; s != nil && row != nil {
		*field = &admitv1.Shedding{
			ClusterTime: s.ClusterTime, LogIndex: s.LogIndex, PolicyRevision: s.PolicyRevision, Lanes: s.Lanes, Held: s.Held,
			Totals: s.Totals, More: s.More, Age: s.Age, Truncated: s.Truncated, Traffic: row,
		}
	}
}

func WriteShedding(s *admission.Shedding) *admitv1.Shedding {
	if s == nil {
		return nil
	}
	return &admitv1.Shedding{
		ClusterTime:    durationpb.New(time.Duration(s.At)),
		LogIndex:       s.Index,
		PolicyRevision: s.Revision,
		Lanes:          writeList(s.Lanes, writeLane),
		Held:           writeList(s.Held, writeHeldRow),
		Totals:         writeTotals(s.Totals),
		More:           s.More,
	}
}

func writeLane(out *admitv1.LaneState, l *admission.LaneState) *admitv1.LaneState {
	out.Lane, out.Depth, out.OldestAge, out.Yielding = l.Lane, l.Depth, OldestAge(*l), l.Yielding
	return out
}

// heldRow is a HeldTenant with room for its durations.
type heldRow struct {
	row                   admitv1.HeldTenant
	oldestAge, retryAfter durationpb.Duration
}

func WriteHeld(h admission.HeldTenant) *admitv1.HeldTenant { return writeHeldRow(new(heldRow), &h) }

func writeHeldRow(out *heldRow, h *admission.HeldTenant) *admitv1.HeldTenant {
	out.row = admitv1.HeldTenant{
		Tenant:      h.Tenant,
		Lane:        h.Lane,
		Category:    h.Category,
		Reason:      Reasons[h.Reason],
		Limit:       h.Limit,
		Due:         h.Due,
		Waiting:     h.Waiting,
		OldestAge:   setDuration(&out.oldestAge, h.OldestAge),
		PausedGroup: h.PausedGroup,
	}
	if h.RetryAfter != admission.Absent {
		out.row.RetryAfter = setDuration(&out.retryAfter, h.RetryAfter)
	}
	return &out.row
}

// OldestAge returns the age of a lane's oldest item, or nil if the lane has no backlog.
func OldestAge(l admission.LaneState) *durationpb.Duration {
	if l.Depth == 0 {
		return nil
	}
	return durationpb.New(l.OldestAge)
}

func writeTotals(totals []admission.HeldTotal) []*admitv1.HeldTotal {
	return writeList(totals, func(out *admitv1.HeldTotal, t *admission.HeldTotal) *admitv1.HeldTotal {
		out.Reason, out.Tenants = Reasons[t.Reason], t.Tenants
		return out
	})
}
