package laws

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// While a higher lane has queued work that lacks only shared tokens or slots, lower lanes get none of
// them beyond their min_share. The same holds for entitled tenants against borrowers.
func TestPriority(t *testing.T) { checkLaw(t, 25, priority) }

// A lower lane gets only cycleLimitLoss of the tokens, which protect leaves over when a poll reaches its cycle limit.
func TestPriorityAtTheCycleLimit(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.pool.Fairness.Protect, w.lane(high).TenantCycleLimit = true, 1
	w.addStream("urgent", high, []mode{due}, []int64{30})
	w.addStream("bulk", low, []mode{wait}, []int64{3}).from = warmUp
	w.polls = []admission.NextDue{{MaxItems: 4}}
	if served := w.play(); served["bulk"] > cycleLimitLoss*w.supply(high) || served["urgent"] == 0 {
		t.Errorf("served %v, want nearly only urgent work", served)
	}
}

func priority(t *trial) error {
	w := drawWorld(t)
	urgentLane, otherLane, order := high, low, "lanes"
	if t.IntN(3) == 0 && !w.sharesValue() { // preferred_active does not apply to a value's line
		urgentLane, order = pick(t, high, low), "entitlement"
		otherLane, w.override("urgent").PreferredActive = urgentLane, new(int64(manySlots))
	}
	urgent := w.addStream("urgent", urgentLane, queuedModes, allSizes)
	modes := w.allModes()
	w.addCrowd(otherLane, modes, allSizes)
	w.addSidecar(otherLane)
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	t.kind = fmt.Sprintf("%s by %s, urgent %s", w.resource(), order, urgent.mode)

	served := w.play()
	t.note("served  %v", served)
	share := 0.0
	if order == "lanes" {
		share = w.mostOfMinShare()
	}
	left := w.lossAtCycleLimit(urgent) + share
	for _, s := range w.streams[1:] {
		if left -= served[s.name]; left < 0 {
			return fmt.Errorf("%s got %.0f while urgent work was queued", s.name, served[s.name])
		}
	}
	if owed := w.supply(urgentLane) - share - w.slack(urgent, 1); served[urgent.name] < owed {
		return fmt.Errorf("urgent got %.0f, and is owed at least %.0f", served[urgent.name], owed)
	}
	return nil
}

// resource names what is scarce.
func (w *world) resource() string {
	if w.bucket() == nil {
		return "slots"
	}
	if w.sharesValue() {
		return "a shared value"
	}
	return describe(w.bucket().Scope) + " tokens"
}

// Nor do they when a policy edit moves the urgent entries to another queue.
func TestPriorityWhileEntriesMove(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.pool.Fairness.Protect = true
	urgent := w.addStream("urgent", high, []mode{due}, []int64{1})
	w.addStream("bulk", low, []mode{wait}, []int64{3}).from = warmUp
	w.polls = []admission.NextDue{{MaxItems: 1, Tenant: urgent.tenant}}
	w.steps = []step{{2*warmUp + 100*time.Millisecond, "add a bucket for the urgent category", func(l *leader) {
		l.edit(func(p *admission.PoolPolicy) {
			p.Buckets = append(p.Buckets, admission.BucketPolicy{
				Name: "idle", Scope: admission.ScopeTenant, Capacity: 1e9, Refill: 1e9, Period: time.Second, Categories: admission.NewNames([]string{urgent.category}),
			})
		})
	}}}
	if served := w.play(); served["bulk"] > 0 || served["urgent"] == 0 {
		t.Errorf("served %v, want only urgent work", served)
	}
}

// Nor do they when the policy is edited while a sliding bucket is paced.
func TestPriorityWhileAPacedPoolIsEdited(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Period: 8 * time.Second, Sliding: true}}
	urgent := w.addStream("urgent", high, []mode{due}, []int64{30})
	w.addStream("bulk", low, []mode{wait}, []int64{8})
	w.polls = []admission.NextDue{{MaxItems: 1, Tenant: urgent.tenant}}
	for at := warmUp; at < 2*warmUp; at += time.Second {
		w.steps = append(w.steps, step{at, "raise max_active", func(l *leader) {
			l.edit(func(p *admission.PoolPolicy) { p.MaxActive += manySlots })
		}})
	}
	if served := w.play(); served["bulk"] > 0 || served["urgent"] == 0 {
		t.Errorf("served %v, want only urgent work", served)
	}
}
