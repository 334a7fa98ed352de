package laws

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// A lane with a min_share and queued work gets that share of what is scarce, however the higher lane asks for it.
func TestOwedLaneGetsItsShare(t *testing.T) { checkLaw(t, 25, owedLaneGetsItsShare) }

func owedLaneGetsItsShare(t *trial) error {
	t.without = append(slices.Clip(t.without), scarceValue, slotsOfValue) // on a shared value, priority is strict
	w := drawWorld(t)
	bulk := w.addStream("bulk", low, queuedModes, allSizes)
	w.addCrowd(high, w.allModes(), allSizes)
	w.addSidecar(high)
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	lane := w.lane(low)
	lane.MinShare, lane.LeaveTokens, lane.Yield = pick[int64](t, 10, 30, 50), nil, nil
	w.noteWorld()
	t.kind = fmt.Sprintf("%s, bulk %s", w.resource(), bulk.mode)

	served := w.play()
	t.note("served  %v", served)
	owed := float64(lane.MinShare)/100*w.supply(high) - w.shareSlack()
	if w.leavesSpareTokens(bulk) {
		owed /= 3 // see TestProtectCanCostCheapJobsMuchOfTheirShare
	}
	if served[bulk.name] < owed {
		return fmt.Errorf("bulk got %.0f, and is owed at least %.0f", served[bulk.name], owed)
	}
	return nil
}

// shareSlack returns how far the low lane may be from its min_share: its debt at one end of the run is its largest grant,
// and its credit at the other is its share of the stock.
func (w *world) shareSlack() float64 {
	largest := 0.0
	for _, s := range w.streams {
		if s.lane == low {
			largest = max(largest, w.use(s)*w.batchSize(s))
		}
	}
	return largest + 2*float64(w.lane(low).MinShare)/100*w.stock()
}

// mostOfMinShare returns how much the low lane may get while the high lane has queued work.
func (w *world) mostOfMinShare() float64 {
	if w.lane(low).MinShare == 0 || !w.anyStream(func(s *stream) bool { return s.lane == low }) {
		return 0
	}
	return float64(w.lane(low).MinShare)/100*w.rate(high)*measured.Seconds() + w.shareSlack()
}

// An edit of the POOL buckets resets the lane's account, and afterwards only Takes are logged.
func TestOwedLaneGetsItsShareBesideTakesAfterAnEdit(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.lane(low).MinShare = 50
	w.addStream("bulk", low, []mode{wait}, []int64{8})
	w.addStream("urgent", high, []mode{take}, []int64{1})
	w.steps = []step{{warmUp, "add a bucket", func(l *leader) {
		l.edit(func(p *admission.PoolPolicy) {
			p.Buckets = append(p.Buckets, admission.BucketPolicy{Name: "idle", Scope: admission.ScopePool, Capacity: manyTokens, OneShot: true})
		})
	}}}
	if served := w.play(); served["bulk"] < w.supply(high)/2-w.shareSlack() {
		t.Errorf("served %v, want half for bulk", served)
	}
}

// leavesSpareTokens reports whether protect keeps tokens in the bucket that others can take between a stream's polls.
func (w *world) leavesSpareTokens(s *stream) bool {
	return w.pool.Fairness.Protect && s.mode == due && w.bucket() != nil && !w.slides()
}

// spareTokenLoss is how much of the tokens a lane can get beyond its min_share in that way.
const spareTokenLoss = 0.05

func TestProtectCanGiveALaneMoreThanItsShare(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.pool.Fairness.Protect, w.lane(low).MinShare = true, 10
	w.addStream("urgent", high, []mode{due}, []int64{3}).from = 1827 * time.Millisecond
	w.addStream("ann", low, []mode{due}, []int64{1}).from = 3921 * time.Millisecond
	w.addStream("bob", low, []mode{wait}, []int64{1}).from = 1665 * time.Millisecond
	w.polls = []admission.NextDue{{MaxItems: 1, Lanes: []string{high}}, {MaxItems: 1, Lanes: []string{low}}}
	served := w.play()
	within(t, fmt.Sprint("the low lane's percentage in ", served), int(100*(served["ann"]+served["bob"])/w.supply(high)), 10, 10+100*spareTokenLoss)
}

// protect leaves spare tokens, with which urgent work passes the lane between two of its polls. That ends the lane's credit.
func TestProtectCanCostCheapJobsMuchOfTheirShare(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second}}
	w.pool.Fairness.Protect, w.lane(low).MinShare = true, 50
	w.addStream("bulk", low, []mode{due}, []int64{1}).from = 1881 * time.Millisecond
	w.addStream("ann", high, []mode{due}, []int64{8}).from = 3789 * time.Millisecond
	w.addStream("bob", high, []mode{due}, []int64{1}).from = 1620 * time.Millisecond
	w.addStream("cat", high, []mode{wait}, []int64{3}).from = 2827 * time.Millisecond
	w.polls = []admission.NextDue{{MaxItems: 1, Tenant: "bulk"}, {MaxItems: 1, Tenant: "ann"}, {MaxItems: 1, Tenant: "bob"}}
	served := w.play()
	within(t, fmt.Sprint("bulk's percentage in ", served), int(100*served["bulk"]/w.supply(high)), 20, 50)
}
