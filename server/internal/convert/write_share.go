package convert

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
	"github.com/admitd/admit/raftstore"
)

func WriteLeaseShare(a raftstore.Answer, r *admission.LeaseShareResult) *admitv1alpha1.LeaseShareResponse {
	out := &admitv1alpha1.LeaseShareResponse{Decided: WritePlace(a.Place), PolicyRevision: r.Revision, Shedding: ShowShedding(a.Shedding)}
	if r.Shed != nil {
		out.Outcome = &admitv1alpha1.LeaseShareResponse_Shed{Shed: writeShed(r.Shed)}
		return out
	}
	share := &admitv1alpha1.Share{
		Token:      r.Permit.Token.String(),
		Tokens:     r.Tokens,
		ExpiresIn:  durationpb.New(r.Permit.ExpiresIn),
		IdleReturn: durationpb.New(r.IdleReturn),
		OnLoss:     onLosses[r.OnLoss],
		Safe:       r.Safe,
		Lane:       r.Permit.Lane,
	}
	if r.Safe > 0 {
		share.SafePeriod = durationpb.New(r.SafePeriod)
	}
	out.Outcome = &admitv1alpha1.LeaseShareResponse_Share{Share: share}
	for _, l := range a.Limits {
		out.Buckets = append(out.Buckets, &admitv1alpha1.ShareBucket{
			Bucket: l.Bucket, Scope: scopes[l.Scope], Capacity: l.Capacity, Remaining: l.Left, Refill: l.Refill, Period: durationpb.New(l.Period),
		})
	}
	return out
}

var onLosses = map[admission.OnLoss]admitv1.TokenShare_OnLoss{
	admission.OnLossClosed: admitv1.TokenShare_CLOSED,
	admission.OnLossOpen:   admitv1.TokenShare_OPEN,
	admission.OnLossSafe:   admitv1.TokenShare_SAFE,
}
