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
	// A policy with protect and a refilling POOL bucket may have no min_share.
	t.without = append(slices.Clip(t.without), "protect")
	w := drawWorld(t)
	bulk := w.addStream("bulk", low, queuedModes, allSizes)
	w.addCrowd(high, w.allModes(), allSizes)
	w.addSidecar(high)
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	lane := w.lane(low)
	lane.MinShare, lane.Yield = pick[int64](t, 10, 30, 50), nil
	w.noteWorld()
	t.kind = fmt.Sprintf("%s, bulk %s", w.resource(), bulk.mode)

	served := w.play()
	t.note("served  %v", served)
	if owed := float64(lane.MinShare)/100*w.supply(high) - w.shareSlack(); served[bulk.name] < owed {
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
