package sidecar

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// leaseStart returns the earliest time at which a permit's TTL can have started.
func leaseStart(p *admitv1.Permit, sent time.Time) time.Time {
	return sent.Add(min(p.GetWaited().AsDuration(), time.Since(sent)))
}

// addWait adds time that a request spent here, such as on failed attempts, to the
// wait that the cluster reported.
func addWait(p *admitv1.Permit, d time.Duration) {
	if p.GetState() == admitv1.PermitState_PERMIT_STATE_LIVE && d > 0 {
		p.Waited = durationpb.New(p.GetWaited().AsDuration() + d)
	}
}
